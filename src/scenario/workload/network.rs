//! Reads a workload's networking keys for serving after SIGTERM (`lameduck`) and MetalLB-style announcements
//! (`l2_announcement`, `l2_speaker`), and its clients' DNS keys (`dns_queries`, `address_cache`).

use super::network_records::{self as keys, SERVE_AFTER_SIGTERM_TABLE, SERVICE_OPTIONS_TABLE};
use super::parsed::{ParsedAnnouncement, ParsedWorkload};
use super::{app_records, traffic_records};
use crate::base::Id;
use crate::config::{Diagnostic, Diagnostics, InputLocation, Item, Reader, code};
use crate::scenario::loading::context::ReadContext;
use crate::scenario::settings::key::{NONE, Nested, TableKey, is_off};
use crate::scenario::settings::section::{TableValues, resolve_name};
use crate::world::ids::AppId;
use crate::world::spec::Spec;
use crate::world::spec::app::{AppSpec, ServiceKind};
use crate::world::spec::network::{
    ClientDnsUsage, DnsCacheRefresh, DnsCacheSettings, DnsClientSettings, L2Announcement, L2AnnouncerElection, Lameduck,
};
use crate::world::spec::traffic::{ClientGroupSpec, ClientPlacement, Connections};

const DNS_ADDON_NAME: &str = "dns";
/// The value of a workload's `addon` key for a CNI plugin that also replaces kube-proxy.
pub(super) const KUBE_PROXY_REPLACING_CNI: &str = "cni-proxy";

impl<'a> ParsedAnnouncement<'a> {
    /// Reads a workload's networking keys. Call this before any nested table is written to `ctx.resolved_toml`.
    pub(super) fn read(ctx: &mut ReadContext<'_>, reader: &mut Reader<'a>, spec: &mut AppSpec) -> Self {
        let fields = TableValues::read(&SERVE_AFTER_SIGTERM_TABLE, reader);
        let duration = fields.get(keys::LAMEDUCK);
        let fails_readiness = fields.get(keys::LAMEDUCK_FAILS_READINESS);
        if fields.location_if_set(keys::LAMEDUCK.key).is_some() {
            ctx.resolved_toml.write_lines(&fields.to_toml_lines());
        } else if let Some(place) = fields.location_if_set(keys::LAMEDUCK_FAILS_READINESS.key) {
            let message = "`lameduck_fails_readiness` has no effect without `lameduck`";
            ctx.problems.report(Diagnostic::warning(code::NO_EFFECT, message, place));
        }
        let service = TableValues::read(&SERVICE_OPTIONS_TABLE, reader);
        if SERVICE_OPTIONS_TABLE.entry.settings.iter().any(|setting| service.location_if_set(setting.key).is_some()) {
            ctx.resolved_toml.write_lines(&service.to_toml_lines());
        }
        spec.publishes_unready = service.get(keys::PUBLISH_NOT_READY);
        spec.is_node_local = service.get(keys::INTERNAL_TRAFFIC_POLICY) == "Local";
        let speaker = ctx.read_and_record(reader, app_records::L2_SPEAKER);
        let balancer_controller = ctx.read_and_record(reader, app_records::BALANCER_CONTROLLER);
        let needs = super::needs::read(ctx, reader);
        let also_selects = ctx.read_and_record(reader, app_records::ALSO_SELECTS);
        spec.lameduck = (!duration.is_zero()).then_some(Lameduck { duration, fails_readiness });
        ParsedAnnouncement {
            announcement_item: reader.get(app_records::L2_ANNOUNCEMENT),
            announcement: None,
            speaker,
            balancer_controller,
            needs,
            also_selects,
        }
    }

    /// Reads the `l2_announcement` table of the workload with this TOML `header`. Returns whether there is one.
    pub(super) fn read_l2_announcement(&mut self, ctx: &mut ReadContext<'_>, header: &str) -> bool {
        let item = &self.announcement_item;
        if is_off(item) {
            return false;
        }
        let chosen = ctx.read_preset(header, item, app_records::L2_ANNOUNCEMENT, None);
        let values = &chosen.fields.values;
        self.announcement = Some(L2Announcement {
            speaker: None,
            election: match values.get(keys::L2_ELECTION) {
                "lease" => L2AnnouncerElection::Lease,
                _ => L2AnnouncerElection::Hash,
            },
            failover: values.get(keys::L2_FAILOVER),
            handover: values.get(keys::L2_HANDOVER),
            requires_local_endpoint: values.get(keys::L2_FOLLOWS_ENDPOINTS),
            waits_for_network: values.get(keys::L2_WAITS_FOR_NETWORK),
            honors_exclude_label: values.get(keys::L2_HONORS_EXCLUDE_LABEL),
        });
        true
    }
}

/// The `dns_queries` and `address_cache` keys of a client group, before they are parsed.
pub(super) struct UnparsedClientDnsKeys<'a> {
    dns_queries: Item<'a>,
    address_cache: Item<'a>,
}

impl<'a> UnparsedClientDnsKeys<'a> {
    pub(super) fn take_from_client_table(reader: &mut Reader<'a>) -> Self {
        Self {
            dns_queries: reader.get(traffic_records::DNS_QUERIES),
            address_cache: reader.get(traffic_records::ADDRESS_CACHE),
        }
    }

    /// Parses `dns_queries` and `address_cache`, and reports those that conflict with the other settings of `group`.
    pub(super) fn parse_dns_settings(
        &self,
        ctx: &mut ReadContext<'_>,
        group: &ClientGroupSpec,
    ) -> Option<ClientDnsUsage> {
        let queries = read_table_unless_none(ctx, traffic_records::DNS_QUERIES, &self.dns_queries).map(|fields| {
            DnsClientSettings {
                reuses_ports: fields.get(keys::DNS_PORTS) == "reused",
                tolerates_stale_entries: fields.get(keys::DNS_TOLERATE_STALE),
            }
        });
        let cache = read_table_unless_none(ctx, traffic_records::ADDRESS_CACHE, &self.address_cache).map(|fields| {
            DnsCacheSettings {
                refresh: match fields.get(keys::CACHE_REFRESH) {
                    "periodic" => DnsCacheRefresh::Periodic,
                    _ => DnsCacheRefresh::OnDisconnect,
                },
                interval: fields.get(keys::CACHE_INTERVAL),
            }
        });
        let (addressing, item) = match (queries, cache) {
            (Some(queries), _) => (ClientDnsUsage::DnsQueries(queries), &self.dns_queries),
            (None, Some(cache)) => (ClientDnsUsage::Cached(cache), &self.address_cache),
            (None, None) => return None,
        };
        let conflict = if queries.is_some() && cache.is_some() {
            "cannot be combined with `address_cache`; remove one of them"
        } else if group.place == ClientPlacement::Outside || group.via.is_some() {
            "needs clients inside the cluster that call the workload directly; set `from` to \"pool:NAME\" or \
             \"app:NAME\", and remove `via`"
        } else if queries.is_some() && group.connections != Connections::New {
            "describes UDP, which has no connections; remove `connections`"
        } else {
            return Some(addressing);
        };
        item.error(code::VALUE, format!("`{}` {conflict}", item.path()));
        None
    }
}

fn read_table_unless_none(ctx: &mut ReadContext<'_>, key: TableKey<Nested>, item: &Item<'_>) -> Option<TableValues> {
    if is_off(item) {
        return None;
    }
    let fields = TableValues::read_strict(key.of, item.table_or(NONE)?);
    ctx.resolved_toml.write_table(&format!("[{}]", item.path()), &fields.to_toml_lines());
    Some(fields)
}

/// Resolves the networking keys of all workloads, and reports those that contradict each other.
pub(crate) fn resolve(apps: &[ParsedWorkload<'_>], spec: &mut Spec, problems: &Diagnostics) {
    for (index, app) in apps.iter().enumerate() {
        let id = AppId::from_index(index);
        match app.fields.get(app_records::ADDON) {
            DNS_ADDON_NAME => spec.network.dns_apps.push(id),
            KUBE_PROXY_REPLACING_CNI => {
                spec.network.has_ebpf_proxy = true;
                check_single_kube_proxy(app, apps, problems);
            }
            _ => {}
        }
        spec.apps[id].announcement = resolve_l2_announcement(app, apps, problems);
    }
}

fn check_single_kube_proxy(plugin: &ParsedWorkload<'_>, apps: &[ParsedWorkload<'_>], problems: &Diagnostics) {
    if let Some(other) = apps.iter().find(|app| app.spec.is_kube_proxy && app.spec.name != plugin.spec.name) {
        let message =
            format!("`{}` replaces kube-proxy, but `{}` also implements Services", plugin.spec.name, other.spec.name);
        let help = "remove the other workload, or set `addon = \"cni\"` on this one";
        problems
            .report(Diagnostic::error(code::VALUE, message, plugin.key_location(app_records::ADDON.key)).help(help));
    }
}

/// The workload's layer 2 address announcement, with the name in `l2_speaker` resolved to a workload.
fn resolve_l2_announcement(
    app: &ParsedWorkload<'_>,
    apps: &[ParsedWorkload<'_>],
    problems: &Diagnostics,
) -> Option<L2Announcement> {
    let ParsedAnnouncement { announcement, announcement_item, speaker: item, .. } = &app.network;
    let report = |place: InputLocation, message: String, help: &str| {
        problems.report(Diagnostic::error(code::VALUE, message, place).help(help));
    };
    if announcement.is_none() && item.is_given() {
        let message = format!("`{}` has no effect without `{}`", item.path(), app_records::L2_ANNOUNCEMENT.name);
        problems.report(Diagnostic::warning(code::NO_EFFECT, message, item.place()));
    }
    let announcement = (*announcement)?;
    if app.spec.service != ServiceKind::LoadBalancer {
        let message = format!("`{}` has no effect: the Service is of type ClusterIP", announcement_item.path());
        report(announcement_item.place(), message, "set `service = \"LoadBalancer\"`, or remove `l2_announcement`");
        return None;
    }
    let names = apps.iter().map(|app| app.spec.name.as_str());
    let speaker = item.string().and_then(|name| resolve_name(problems, item, name, "workload", names));
    if let Some(speaker) = speaker.map(|index| &apps[index].spec).filter(|speaker| !speaker.is_daemon()) {
        let message = format!("`{}`: workload `{}` is not a DaemonSet", item.path(), speaker.name);
        report(item.place(), message, "name the DaemonSet that announces addresses, such as MetalLB's speaker");
    }
    Some(L2Announcement { speaker: speaker.map(AppId::from_index), ..announcement })
}
