//! Chooses the key of a new value, and the expression with which a template reads it at some line.

use std::path::Path;

use super::keys::{Key, Keys, VALUES, words};
use super::sites::Site;
use super::template::Verb;
use crate::base::Collect;

/// The most keys that are tried for a new value. An estimate.
const MAX_NAMES: usize = 5;
/// The words of a template's path that do not tell one workload from another.
const COMMON_WORDS: [&str; 8] =
    ["deployment", "deploy", "statefulset", "daemonset", "stateful", "daemon", "set", "pdb"];

/// The values that charts keep in the section of a workload, the most specific first.
const WORKLOAD_KEYS: [&str; 6] = ["resources", "replicaCount", "replicas", "readinessProbe", "livenessProbe", "image"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewValue {
    /// Such as `.Values.web.lifecycle` or `$service.lifecycle`.
    pub(super) expression: String,
    pub(super) key: Key,
}

/// What is known of the object that needs the value.
pub(super) struct Subject<'a> {
    pub(super) name: &'a str,
    /// Its template's path in the chart.
    pub(super) file: &'a str,
    pub(super) keys: &'a Keys,
}

/// Joins words as in `workerLifecycle`.
pub(super) fn camel_case(text: &str) -> String {
    let parts = text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|part| !part.is_empty());
    let capitalize = |(index, part): (usize, &str)| match index {
        0 => part.to_owned(),
        _ => part[..1].to_ascii_uppercase() + &part[1..],
    };
    parts.enumerate().map(capitalize).collect()
}

impl Subject<'_> {
    /// The value `name` below a chain of fields that passes through `.Values`.
    fn below(&self, chain: &[&str], name: &str) -> Option<NewValue> {
        let (_, path) = chain.split_at(chain.iter().position(|part| *part == VALUES)? + 1);
        let key = path.iter().chain([&name]).map(|part| (*part).to_owned());
        let key = self.keys.prefix.iter().cloned().chain(key).collect_vec();
        Some(NewValue { expression: format!("{}.{name}", chain.join(".")), key })
    }

    /// The keys that the entry at `site` may read, whatever they are called.
    pub(super) fn keys_read_at(&self, site: &Site<'_>) -> Vec<Key> {
        let sections = self.keys.sections_of(self.name);
        let below = |parent: &Key, rest: &[&str]| {
            parent.iter().cloned().chain(rest.iter().map(|it| (*it).to_owned())).collect_vec()
        };
        let mut keys = Vec::new();
        for chain in site.template.actions_in(site.line..site.line + 1).iter().flat_map(|it| it.references()) {
            match chain.iter().position(|part| *part == VALUES) {
                Some(root) => keys.push(below(&self.keys.prefix, &chain[root + 1..])),
                None => keys.extend(sections.iter().map(|section| below(section, &chain[chain.len() - 1..]))),
            }
        }
        keys
    }

    /// A key beside the one that the entry at `site` reads, such as `pdb.maxUnavailable` for `pdb.minAvailable`.
    pub(super) fn beside(&self, site: &Site<'_>, name: &str) -> Option<NewValue> {
        let chains = site.template.actions_in(site.line..site.line + 1).iter().flat_map(|it| it.references());
        let mut parents = chains.filter_map(|chain| Some(chain.split_last()?.1.to_vec()));
        parents.find_map(|parent| self.below(&parent, name).filter(|_| parent.last() != Some(&VALUES)))
    }

    /// The value `name` beside those that the object at `site` reads for its pods, or else in the section that it reads
    /// most of its values from. `None` if that is the top of the values.
    fn beside_own(&self, site: &Site<'_>, name: &str) -> Option<NewValue> {
        let chains = site.template.in_document(site.line).into_iter().flat_map(|it| it.references());
        let mut chains = chains.filter(|chain| chain.contains(&VALUES) && !chain.contains(&"global")).collect_vec();
        chains.retain(|chain| chain.last() != Some(&VALUES));
        let parent_of =
            |key: &&str| chains.iter().find_map(|chain| Some(&chain[..chain.iter().position(|it| it == key)?]));
        let top_section = |chain: &'_ Vec<&str>| chain.iter().position(|part| *part == VALUES).map_or(0, |at| at + 2);
        let is_most_read =
            |section: &&[&str]| 2 * chains.iter().filter(|it| it.starts_with(section)).count() > chains.len();
        let mut sections =
            chains.iter().filter(|chain| chain.len() > top_section(chain)).map(|chain| &chain[..top_section(chain)]);
        let section = WORKLOAD_KEYS.iter().find_map(parent_of).or_else(|| sections.find(is_most_read))?;
        self.below(section, name).filter(|_| section.last() != Some(&VALUES))
    }

    /// The keys to try, best first: beside the values that the workload reads, in the section that is named after it,
    /// and then at the top. A key that the chart has already is left alone, since other releases may set it.
    pub(super) fn new_values(&self, site: &Site<'_>, name: &str) -> Vec<NewValue> {
        let chains = site.template.nearby(site.line).iter().flat_map(|it| it.references()).collect_vec();
        let scope = site.template.scope(site.line);
        let is_rebound = scope.iter().any(|action| action.verb == Verb::Rebind);
        let is_called = scope.iter().any(|action| action.verb == Verb::Define);
        let (direct, relative): (Vec<_>, Vec<_>) = chains.into_iter().partition(|chain| chain.contains(&VALUES));
        let direct = direct.into_iter().map(|chain| from_root(chain, is_rebound)).collect_vec();
        let sections = self.keys.sections_of(self.name);
        let mut all = Vec::from_iter(self.beside_own(site, name).filter(|_| !is_rebound && !is_called));
        for section in &sections {
            let key = [&section[..], &[name.to_owned()]].concat();
            let prefixes = direct.iter().flat_map(|chain| (1..=chain.len()).map(|length| &chain[..length]));
            let named = prefixes.filter_map(|prefix| self.below(prefix, name)).find(|value| value.key == key);
            let roots = relative.iter().filter(|_| is_rebound || is_called).flat_map(|chain| relative_roots(chain));
            let looped = roots.map(|root| NewValue { expression: format!("{root}.{name}"), key: key.clone() });
            all.extend(looped.chain(named));
        }
        let mut distinct = Vec::new();
        for value in all.into_iter().filter(|value| !self.keys.known.contains_key(&value.key)) {
            distinct.extend((!distinct.contains(&value)).then_some(value));
        }
        distinct.truncate(MAX_NAMES - 1);
        let root = direct.first().and_then(|chain| chain.split_inclusive(|part| *part == VALUES).next());
        let root = root.map_or_else(|| from_root(vec!["", VALUES], is_rebound), <[&str]>::to_vec);
        let names = [format!("{} {name}", self.label()), format!("extra {name}")];
        let mut at_top = names.iter().filter_map(|name| self.below(&root, &camel_case(name)));
        distinct.extend(at_top.find(|value| !self.keys.known.contains_key(&value.key)));
        distinct
    }

    /// The words of the template's path that name its workload, such as `worker` in `worker/deployment.yaml`.
    fn label(&self) -> String {
        let path = Path::new(self.file).with_extension("");
        let subject = words(self.name);
        let is_own =
            |word: &&str| words(word).iter().all(|it| subject.contains(it) && !COMMON_WORDS.contains(&it.as_str()));
        let parts = path.iter().skip(1).filter_map(|part| part.to_str());
        let own = parts.flat_map(|part| part.split(['-', '_', '.'])).filter(is_own);
        own.filter(|word| word.starts_with(|c: char| c.is_ascii_alphabetic())).collect_vec().join(" ")
    }
}

/// Within `range` or `with`, the dot is no longer the chart's root.
fn from_root(mut chain: Vec<&str>, is_rebound: bool) -> Vec<&str> {
    if is_rebound && chain.starts_with(&["", VALUES]) {
        chain[0] = "$";
    }
    chain
}

/// What may stand for the workload's section in a chain such as `$service.image.tag` or `.component.image`.
fn relative_roots(chain: &[&str]) -> Vec<String> {
    let is_built_in = |part: &&str| part.starts_with(|c: char| c.is_ascii_uppercase());
    if chain.iter().any(is_built_in) {
        return Vec::new();
    }
    (1..chain.len().min(3)).map(|length| chain[..length].join(".")).collect_vec()
}
