//! The rule types and constructors that the field classification tables use.

use crate::base::Collect;
use crate::import::objects::Object;
use crate::import::syntax::tree::YamlRef;

/// The rules for the fields of one API type, or for the keys of a map such as `annotations`.
pub(super) type FieldRuleSet = &'static [FieldRule];

#[derive(Clone, Copy, Debug)]
pub(super) enum FieldHandling {
    /// The import reads the field and everything below it.
    Simulated,
    /// Neither the field nor anything below it can change the outcome of an upgrade.
    Irrelevant,
    /// The field's children have their own rules. For a list, the rules apply to each item.
    Nested(FieldRuleSet),
    /// For keys with a common prefix, such as annotations: the part after the prefix is classified by these rules.
    NestedAfterPrefix(FieldRuleSet),
    /// The field is not simulated, but ignoring it cannot hide an upgrade failure, for example because the simulation
    /// then errs on the pessimistic side.
    UnsupportedHarmless { effect: &'static str },
    /// The field is not simulated, and ignoring it could hide an upgrade failure.
    UnsupportedRisky { effect: &'static str, fix: &'static str },
    /// The field is reported like an unknown field. Used for unrecognized keys under a known annotation prefix.
    Unclassified,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ManifestField<'a> {
    pub(super) yaml: YamlRef<'a>,
    pub(super) object: Object<'a>,
    /// Whether the pods that the object runs or selects belong to DaemonSets, which a drain does not move.
    pub(super) is_for_daemon_set: bool,
}

impl ManifestField<'_> {
    pub(super) fn is_one_of(&self, values: &[&str]) -> bool {
        self.yaml.text().is_some_and(|text| values.contains(&text))
    }

    /// True for any value but `false` and `disabled`.
    pub(super) fn is_enabled(&self) -> bool {
        self.yaml.as_bool() != Some(false) && !self.is_one_of(&["disabled"])
    }

    pub(super) fn is_on_drained_pod(&self) -> bool {
        !self.is_for_daemon_set
    }
}

/// A rule that says how the import handles the named manifest fields, such as simulating or ignoring them.
#[derive(Clone, Copy, Debug)]
pub(super) struct FieldRule {
    /// Field names, separated by spaces. A name may start or end with `*`, which matches any text.
    field_patterns: &'static str,
    pub(super) handling: FieldHandling,
    /// Decides whether to report the field. Returns false if the value is the default or is harmless for this object.
    pub(super) should_report: fn(&ManifestField<'_>) -> bool,
}

impl FieldRule {
    const fn new(names: &'static str, class: FieldHandling) -> FieldRule {
        FieldRule { field_patterns: names, handling: class, should_report: |_| true }
    }

    /// Makes the rule report an unsupported field only if `applies` returns true.
    pub(super) const fn report_only_when(self, applies: fn(&ManifestField<'_>) -> bool) -> FieldRule {
        FieldRule { should_report: applies, ..self }
    }

    fn field_names(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.field_patterns.split_ascii_whitespace()
    }

    fn matches_wildcard_name(&self, key: &str) -> bool {
        self.field_names().any(|name| {
            name.strip_suffix('*').is_some_and(|prefix| key.starts_with(prefix))
                || name.strip_prefix('*').is_some_and(|suffix| key.ends_with(suffix))
        })
    }
}

/// Returns the rules in `schema` that list the manifest field `key` by its exact name. If there are none, returns the
/// first rule with a matching wildcard pattern, if any.
pub(super) fn field_rules_for_key(schema: FieldRuleSet, key: &str) -> Vec<&'static FieldRule> {
    let mut rules = schema.iter().filter(|rule| rule.field_names().any(|name| name == key)).collect_vec();
    if rules.is_empty() {
        rules.extend(schema.iter().find(|rule| rule.matches_wildcard_name(key)));
    }
    match rules[..] {
        [FieldRule { field_patterns: names, handling: FieldHandling::NestedAfterPrefix(rest), .. }] => {
            field_rules_for_key(rest, &key[names.len() - 1..])
        }
        _ => rules,
    }
}

pub(super) const fn simulated_fields_rule(names: &'static str) -> FieldRule {
    FieldRule::new(names, FieldHandling::Simulated)
}

/// Marks manifest fields that cannot affect an upgrade. `reason` only documents the rule.
pub(super) const fn irrelevant_fields(names: &'static str, reason: &'static str) -> FieldRule {
    assert!(!reason.is_empty(), "an irrelevant field needs a reason");
    FieldRule::new(names, FieldHandling::Irrelevant)
}

pub(super) const fn nested_fields_rule(names: &'static str, schema: FieldRuleSet) -> FieldRule {
    FieldRule::new(names, FieldHandling::Nested(schema))
}

/// Builds a rule for the keys that match `prefix_glob` (a prefix followed by `*`), such as a cloud's load balancer
/// annotations. The part of each key after the prefix is classified by `suffix_rules`.
pub(super) const fn rule_for_keys_with_prefix(prefix_glob: &'static str, suffix_rules: FieldRuleSet) -> FieldRule {
    FieldRule::new(prefix_glob, FieldHandling::NestedAfterPrefix(suffix_rules))
}

pub(super) const fn harmless_fields(names: &'static str, effect: &'static str) -> FieldRule {
    FieldRule::new(names, FieldHandling::UnsupportedHarmless { effect })
}

pub(super) const fn unsupported_risky_fields(
    names: &'static str,
    effect: &'static str,
    fix: &'static str,
) -> FieldRule {
    FieldRule::new(names, FieldHandling::UnsupportedRisky { effect, fix })
}

pub(super) const fn unclassified_fields(field_names: &'static str) -> FieldRule {
    FieldRule::new(field_names, FieldHandling::Unclassified)
}
