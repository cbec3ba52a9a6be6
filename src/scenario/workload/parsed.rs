//! The parsed form of an `[app.NAME]` table. `app.rs` builds it, and the other files of this folder resolve the names
//! in it once all workloads are known.

use super::objects::ObjectName;
use crate::base::Span;
use crate::config::{InputLocation, Item, SettingValues};
use crate::scenario::platform::layout::pods::ParsedPodPlacement;
use crate::scenario::settings::section::TableValues;
use crate::world::spec::app::{AppSpec, PdbRule, UnhealthyEviction};
use crate::world::spec::needs::NeedStep;
use crate::world::spec::network::L2Announcement;
use crate::world::spec::operators::{CustomResource, OperatorPdbPolicy};
use crate::world::spec::role::WorkloadRole;

/// A parsed `[app.NAME]` table. Its `traffic` is parsed later, once all workloads are known.
pub(crate) struct ParsedWorkload<'a> {
    pub(crate) spec: AppSpec,
    /// The TOML table header without brackets, such as `app.web`.
    pub(crate) table_header: String,
    pub(crate) traffic: Item<'a>,
    pub(crate) pdb: Option<ParsedPdb>,
    pub(crate) pdb_name: Option<String>,
    pub(crate) fields: TableValues,
    pub(crate) pods: ParsedPodPlacement,
    pub(crate) operators: ParsedOperatorAndReplication<'a>,
    pub(crate) network: ParsedAnnouncement<'a>,
    pub(crate) role: Option<WorkloadRole>,
    pub(crate) object_name: ObjectName,
    pub(crate) limits: WorkloadLimits,
    pub(crate) place: InputLocation,
    /// The name of the workload that serves this workload's HPA metrics, and the location of that name.
    pub(super) hpa_metrics_provider: Option<(String, InputLocation)>,
}

impl ParsedWorkload<'_> {
    /// The location of `key`, or of the workload itself if the key is not set.
    pub(crate) fn key_location(&self, key: &str) -> InputLocation {
        self.fields.location_if_set(key).unwrap_or(self.place)
    }
}

/// A workload's own `max_downtime` and `max_exposed`.
pub(crate) struct WorkloadLimits {
    pub(crate) downtime: Option<Span>,
    pub(crate) time_at_risk: Option<MaxTimeAtRiskOfRequestLoss>,
}

/// A parsed PodDisruptionBudget. `toml_lines` holds its keys as TOML, with defaults filled in.
pub(crate) struct ParsedPdb {
    pub(crate) rule: PdbRule,
    pub(crate) unhealthy_eviction: UnhealthyEviction,
    pub(crate) toml_lines: Vec<String>,
}

pub(crate) struct ParsedAnnouncement<'a> {
    pub(super) announcement_item: Item<'a>,
    pub(super) announcement: Option<L2Announcement>,
    pub(super) speaker: Item<'a>,
    pub(super) balancer_controller: Item<'a>,
    /// The lists of names in `needs`.
    pub(super) needs: Vec<(NeedStep, Item<'a>)>,
    pub(super) also_selects: Item<'a>,
}

impl ParsedAnnouncement<'_> {
    pub(crate) const fn has_l2_announcement(&self) -> bool {
        self.announcement.is_some()
    }
}

/// A workload's `replication` and `operator` tables, before the names in them are resolved.
pub(crate) struct ParsedOperatorAndReplication<'a> {
    pub(super) replication: Option<ParsedDataReplicationSettings<'a>>,
    pub(super) resource: Option<CustomResource>,
    pub(super) pdb: OperatorPdbPolicy,
    pub(super) pdb_location: InputLocation,
}

pub(super) struct ParsedDataReplicationSettings<'a> {
    pub(super) values: SettingValues,
    /// The lists of workload names in `replication.with`, `voters` and `used_by`, in that order, not yet resolved to
    /// ids.
    pub(super) peer_voter_and_client_lists: [Item<'a>; 3],
    pub(super) place: InputLocation,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct MaxTimeAtRiskOfRequestLoss {
    pub(super) max_duration: Span,
    pub(super) place: InputLocation,
}
