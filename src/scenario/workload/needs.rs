//! Reads `needs` and `balancer_controller`, which name the workloads that one cannot do without.

use super::app_records;
use super::parsed::ParsedWorkload;
use crate::base::{Collect, Id};
use crate::config::{Diagnostic, Diagnostics, Item, Reader, code};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::section::resolve_name;
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::needs::{Need, NeedStep, Needs};

pub(super) fn read<'a>(ctx: &mut ReadContext<'_>, workload: &mut Reader<'a>) -> Vec<(NeedStep, Item<'a>)> {
    let Some(mut reader) = ctx.read_and_record(workload, app_records::NEEDS).table() else { return Vec::new() };
    let lists = NeedStep::KEYED.map(|step| (step, reader.optional(step.key())));
    reader.finish();
    lists.to_vec()
}

/// Call this once the replicated applications are known.
pub(crate) fn resolve(apps: &[ParsedWorkload<'_>], spec: &mut Spec, problems: &Diagnostics) {
    let mut needs = Vec::new();
    for (index, parsed) in apps.iter().enumerate() {
        let app = AppId::from_index(index);
        let lists = parsed.network.needs.iter().map(|(step, list)| (*step, list.items()));
        let controller = (NeedStep::Register, vec![parsed.network.balancer_controller.clone()]);
        for (step, items) in lists.chain([controller]) {
            let targets = items.iter().filter_map(|item| Some((item, find(item, spec, problems)?))).collect_vec();
            for (item, target) in targets {
                match subject(app, step, parsed, spec) {
                    Ok(app) => needs.push(Need { app, step, target }),
                    Err(missing) => {
                        let message = format!("`{}` has no effect without {missing}", item.path());
                        problems.report(Diagnostic::warning(code::NO_EFFECT, message, item.place()));
                    }
                }
            }
        }
    }
    spec.needs = Needs::new(needs);
}

fn find(item: &Item<'_>, spec: &Spec, problems: &Diagnostics) -> Option<AppId> {
    let names = spec.apps.iter().map(|app| app.name.as_str());
    resolve_name(problems, item, item.string()?, "workload", names).map(AppId::from_index)
}

/// The workload that takes `step` for `app`, or what `app` lacks to have that step.
fn subject(app: AppId, step: NeedStep, parsed: &ParsedWorkload<'_>, spec: &Spec) -> Result<AppId, &'static str> {
    match step {
        NeedStep::Pull | NeedStep::Start | NeedStep::Serve | NeedStep::Stop => Ok(app),
        NeedStep::FailOver => {
            let led = spec.operators.replicated_app_of(app).filter(|application| application.leader.is_some());
            led.map(|application| application.app).ok_or("`replication.leader`")
        }
        NeedStep::Register => {
            let has_balancer = parsed.spec.balancer.is_some() && !parsed.network.has_l2_announcement();
            has_balancer.then_some(app).ok_or("a load balancer")
        }
    }
}
