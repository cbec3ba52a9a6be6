//! Counts the spare hosts of the node groups that run on bare metal, by `bare_metal.toml`.

use std::sync::LazyLock;

use serde::Deserialize;

use super::cluster_class::may_be_in;
use super::nodes::LiveNode;
use super::unread::is_set;
use crate::base::Collect;
use crate::config::matches_wildcard;
use crate::config::selector::Selector;
use crate::import::cluster::Cluster;
use crate::import::objects::Object;
use crate::import::objects::kinds::Kind;
use crate::import::output::tables::{Origin, TomlLine};
use crate::import::syntax::tree::YamlRef;
use crate::scenario::guesses::row::Guess;
use crate::world::spec::cluster::{SPARE_HOSTS_KEY, UNLIMITED_HOSTS};

/// The operators that mean the same in a provider's host selector as in [`Selector::from_label_selector`].
const READ_OPERATORS: [&str; 7] = ["In", "in", "=", "==", "NotIn", "Exists", "DoesNotExist"];

/// The key of a group's spare hosts in its table, and the guess for its value.
const OF_POOL: (&str, Guess) = (SPARE_HOSTS_KEY, Guess::SpareHosts);
const OF_PLANE: (&str, Guess) = ("control_plane.spare_hosts", Guess::PlaneHosts);

static TABLE: LazyLock<Table> =
    LazyLock::new(|| toml::from_str(include_str!("bare_metal.toml")).expect("the tests' cases parse the table"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    provider: Vec<Provider>,
}

/// `bare_metal.toml` describes the keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Provider {
    templates: Vec<String>,
    #[serde(default)]
    node_ids: Vec<String>,
    hosts: Option<HostKind>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct HostKind {
    kind: String,
    selector: String,
    term: Option<String>,
    any_namespace: bool,
    owner: Vec<String>,
    unusable: Vec<String>,
    state: Option<String>,
    free_states: Vec<String>,
    passing_states: Vec<String>,
}

/// The machines of a control plane or of a node pool.
pub(super) struct Machines<'a> {
    /// The index of the node pool. `None` for the control plane.
    pub(super) pool: Option<usize>,
    pub(super) count: u32,
    pub(super) namespace: Option<&'a str>,
    /// The kind of their machine template.
    pub(super) kind: &'a str,
    /// That template. `None` if it is not in the input, or may be patched.
    pub(super) template: Option<YamlRef<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum HostState {
    Free,
    /// It is being prepared, and may be free by the time of the upgrade.
    Passing,
    Taken,
}

impl HostKind {
    fn state_of(&self, host: &Object<'_>) -> HostState {
        if self.owner.iter().chain(&self.unusable).any(|mark| has_mark(host, mark)) {
            return HostState::Taken;
        }
        match self.stated(host) {
            None => HostState::Free,
            Some(state) if self.free_states.iter().any(|it| it == state) => HostState::Free,
            Some(state) if self.passing_states.iter().any(|it| it == state) => HostState::Passing,
            Some(_) => HostState::Taken,
        }
    }

    fn stated<'a>(&self, host: &Object<'a>) -> Option<&'a str> {
        host.yaml.text_at(self.state.as_ref()?).filter(|state| !state.is_empty())
    }

    /// Whether the object comes from a cluster. A host's manifest looks the same whether it is in use or not.
    fn shows_use(&self, host: &Object<'_>) -> bool {
        let has_owner = self.owner.iter().any(|mark| has_mark(host, mark));
        has_owner || host.is_exported_from_cluster() || self.stated(host).is_some()
    }

    /// The selectors of which a host must match one, if there are any. `None` if they cannot be read.
    fn selectors(&self, template: YamlRef<'_>) -> Option<Vec<Selector>> {
        let field = template.get("spec.template.spec").and_then(|machine| machine.get(&self.selector));
        let read = |item: YamlRef<'_>| match &self.term {
            Some(term) => read_selector(item.field(term)?),
            None => read_selector(item),
        };
        field.into_iter().flat_map(YamlRef::one_or_many).map(read).collect()
    }
}

fn read_selector(yaml: YamlRef<'_>) -> Option<Selector> {
    let mut operators = yaml.items_at("matchExpressions").map(|it| it.text_at("operator").unwrap_or_default());
    operators.all(|it| READ_OPERATORS.contains(&it)).then(|| Selector::from_label_selector(yaml))
}

/// `mark` is the path of a field, or the key of a label or annotation.
fn has_mark(host: &Object<'_>, mark: &str) -> bool {
    let mut keys = host.yaml.entries_at("metadata.labels").chain(host.yaml.entries_at("metadata.annotations"));
    host.yaml.get(mark).is_some_and(is_set) || keys.any(|(key, _)| key == mark)
}

/// The hosts of the input that a group's machines may run on.
struct Candidates<'a> {
    kind: &'static HostKind,
    hosts: Vec<Object<'a>>,
    /// False if the group's selector is not known, and may exclude some of them.
    is_exact: bool,
}

impl Machines<'_> {
    fn provider(&self) -> Option<&'static Provider> {
        TABLE.provider.iter().find(|it| it.templates.iter().any(|pattern| matches_wildcard(pattern, self.kind)))
    }

    fn candidates<'a>(&self, objects: &[Object<'a>]) -> Option<Candidates<'a>> {
        let kind = self.provider()?.hosts.as_ref()?;
        let name = kind.kind.split_once('.')?;
        let selectors = self.template.and_then(|template| kind.selectors(template));
        let terms = selectors.as_deref().unwrap_or_default();
        let is_candidate = |host: &&Object<'_>| {
            (host.kind_name, host.api_group()) == name
                && (kind.any_namespace || may_be_in(host, self.namespace))
                && (terms.is_empty() || terms.iter().any(|term| term.fits(&host.labels())))
        };
        let hosts = objects.iter().filter(is_candidate).copied().collect_vec();
        Some(Candidates { kind, hosts, is_exact: selectors.is_some() })
    }

    /// The group's `spare_hosts`, or `None` unless it is on bare metal. `all` are the groups of the cluster.
    pub(super) fn spare_hosts(&self, all: &[Machines<'_>], objects: &[Object<'_>]) -> Option<TomlLine> {
        self.provider()?;
        let (key, guess) = if self.pool.is_some() { OF_POOL } else { OF_PLANE };
        if let Some(candidates) = self.candidates(objects)
            && let Some(first) = candidates.hosts.first()
            && let Some(spare) = candidates.spare(self.count, all, objects)
        {
            return Some(TomlLine::new(key, spare, Origin::Taken(first.yaml.location())));
        }
        let reason = format!("a {} needs a bare-metal host, and the input does not show how many are free", self.kind);
        Some(TomlLine::new(key, UNLIMITED_HOSTS, Origin::assumed(guess, reason)))
    }
}

impl Candidates<'_> {
    /// How many are free, beside a group of `count` machines. `None` if the input does not settle that.
    fn spare(&self, count: u32, all: &[Machines<'_>], objects: &[Object<'_>]) -> Option<u32> {
        if !self.hosts.iter().any(|host| self.kind.shows_use(host)) {
            // Further hosts may belong to another cluster.
            return (self.machines_confined(all, objects) == self.hosts.len()).then_some(0);
        }
        let with = |state| self.hosts.iter().filter(|host| self.kind.state_of(host) == state).count() as u32;
        match with(HostState::Free) {
            // With fewer hosts than machines, the input has only a part of them.
            0 => (with(HostState::Passing) == 0 && with(HostState::Taken) >= count).then_some(0),
            free => self.is_exact.then_some(free),
        }
    }

    /// The number of machines that can run only on these hosts.
    fn machines_confined(&self, all: &[Machines<'_>], objects: &[Object<'_>]) -> usize {
        let own = self.hosts.iter().map(Object::definition).collect_set();
        let is_confined = |group: &&Machines<'_>| {
            let hosts = group.candidates(objects).map(|it| it.hosts).unwrap_or_default();
            !hosts.is_empty() && hosts.iter().all(|host| own.contains(&host.definition()))
        };
        all.iter().filter(is_confined).map(|group| group.count as usize).sum()
    }
}

/// Adds the guess for each group that only its Nodes show to be on bare metal.
pub(super) fn read_nodes(cluster: &mut Cluster, objects: &[Object<'_>]) {
    let is_physical = |node: &&Object<'_>| {
        let mut prefixes = TABLE.provider.iter().flat_map(|provider| &provider.node_ids);
        node.yaml.text_at("spec.providerID").is_some_and(|id| prefixes.any(|prefix| id.starts_with(prefix)))
    };
    let nodes = objects.iter().filter(|object| object.kind == Kind::Node);
    let physical = nodes.filter(is_physical).map(|node| node.name).collect_set();
    let assume = |nodes: &[LiveNode], lines: &mut Vec<TomlLine>, (key, guess): (&str, Guess)| {
        if nodes.iter().any(|node| physical.contains(node.name.as_str())) && lines.iter().all(|line| line.key != key) {
            let reason = "the Nodes are bare-metal hosts, and the input does not show how many others are free";
            lines.push(TomlLine::new(key, UNLIMITED_HOSTS, Origin::assumed(guess, reason)));
        }
    };
    assume(&cluster.control_plane_nodes, &mut cluster.settings, OF_PLANE);
    for pool in &mut cluster.pools {
        assume(&pool.nodes, &mut pool.lines, OF_POOL);
    }
}
