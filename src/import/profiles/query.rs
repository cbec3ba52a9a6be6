//! Queries that select Kubernetes objects by kind and name or label, such as `Cluster.postgresql.cnpg.io $(instance)`.

use super::expression::{ExprValue, ExprVariables, ExpressionTemplate};
use crate::base::Collect;
use crate::config::Item;
use crate::import::objects::Object;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::syntax::pattern::GlobPattern;

/// A query for Kubernetes objects, written as `KIND.GROUP` and optionally followed by a name pattern or
/// `LABEL=PATTERN`.
#[derive(Clone, Debug)]
pub(super) struct ObjectQuery {
    pub(super) kind: String,
    /// The API group; empty for the core group.
    pub(super) group: String,
    filter: Option<ExpressionTemplate>,
}

impl ObjectQuery {
    /// Parses a query for Kubernetes objects, whose `$(...)` expressions may use `variables`.
    pub(super) fn parse(item: &Item<'_>, variables: &[&str]) -> Option<ObjectQuery> {
        let text = item.string()?;
        let (qualified, filter) = text.split_once(' ').map_or((text, None), |(kind, filter)| (kind, Some(filter)));
        let (kind, group) = qualified.split_once('.').unwrap_or((qualified, ""));
        // A few kinds are in lower case. A plural is the name of a resource.
        let is_lower_case_kind = !kind.is_empty() && !group.is_empty() && !kind.ends_with('s');
        let is_kind = kind.starts_with(|c: char| c.is_ascii_uppercase()) || is_lower_case_kind;
        if !is_kind || !kind.chars().all(|c| c.is_ascii_alphanumeric()) {
            return item.report_invalid("expected a kind with its API group, such as \"Cluster.postgresql.cnpg.io\"");
        }
        match filter.map(|filter| ExpressionTemplate::parse(filter.trim(), variables)).transpose() {
            Ok(filter) => Some(ObjectQuery { kind: kind.to_owned(), group: group.to_owned(), filter }),
            Err(problem) => item.report_invalid(&problem),
        }
    }

    /// Parses one object query or a list of them. The queries may not refer to variables.
    pub(super) fn parse_all(item: &Item<'_>) -> Vec<ObjectQuery> {
        ObjectQuery::parse_list(item, &[])
    }

    fn parse_list(item: &Item<'_>, variables: &[&str]) -> Vec<ObjectQuery> {
        let items = if item.is_string() { vec![item.clone()] } else { item.items() };
        items.iter().filter_map(|item| ObjectQuery::parse(item, variables)).collect_vec()
    }

    pub(super) fn matches_group_and_kind(&self, object: &Object<'_>) -> bool {
        object.kind_name == self.kind && object.api_group() == self.group
    }

    /// Returns the query's name or `LABEL=PATTERN` filter with its expressions evaluated, or `*` if the query has no
    /// filter.
    pub(super) fn name_or_label_pattern(&self, scope: &ExprVariables<'_>) -> Option<String> {
        self.filter.as_ref().map_or(Some("*".to_owned()), |filter| filter.render(scope))
    }

    /// Returns the objects that match the query in `namespace`, or in all namespaces if it is `None`. An object without
    /// a namespace matches in every namespace.
    pub(super) fn find_matching_objects<'a>(
        &self,
        index: &ObjectIndex<'a>,
        namespace: Option<&str>,
        scope: &ExprVariables<'_>,
    ) -> Vec<Object<'a>> {
        let Some(filter) = self.name_or_label_pattern(scope) else { return Vec::new() };
        let (label, pattern) = filter.split_once('=').map_or((None, &*filter), |(label, value)| (Some(label), value));
        let is_one_name = label.is_none() && !pattern.contains('*');
        let named = is_one_name.then(|| index.all_named(&self.kind, pattern));
        let pattern = GlobPattern::new(pattern);
        let matches = |object: &Object<'_>| {
            let text = label.map_or(Some(object.name), |label| object.label(label));
            let own = object.yaml.text_at("metadata.namespace");
            self.matches_group_and_kind(object)
                && namespace.zip(own).is_none_or(|(wanted, own)| wanted == own)
                && text.is_some_and(|text| pattern.fits(text))
        };
        match named {
            Some(named) => named.iter().copied().filter(matches).collect_vec(),
            None => index.all_of_kind(&self.kind).filter(matches).collect_vec(),
        }
    }
}

/// Named queries that let `$(...)` expressions refer to other Kubernetes objects: the `lookup` table of a profile
/// file. A name may have several queries, of which the first that finds an object counts.
#[derive(Clone, Debug, Default)]
pub(super) struct NamedObjectQueries(Vec<(String, Vec<ObjectQuery>)>);

impl NamedObjectQueries {
    /// Parses a `lookup` table, which maps variable names to object queries. Appends those names to `variables`.
    pub(super) fn parse<'t>(item: &Item<'t>, variables: &mut Vec<&'t str>) -> NamedObjectQueries {
        let mut lookups = Vec::new();
        for (key, item) in item.entries() {
            lookups.push((key.name.clone(), ObjectQuery::parse_list(&item, variables)));
            variables.push(&key.name);
        }
        NamedObjectQueries(lookups)
    }

    /// Runs the object queries in `namespace`, or in all if it is `None`, and adds each result to `scope` as a variable
    /// with the query's name.
    pub(super) fn bind_results_as_variables<'a>(
        &self,
        scope: &mut ExprVariables<'a>,
        index: &ObjectIndex<'a>,
        namespace: Option<&str>,
    ) {
        for (name, queries) in &self.0 {
            let mut results = queries.iter().map(|query| query.find_matching_objects(index, namespace, scope));
            let found = results.find(|objects| !objects.is_empty()).unwrap_or_default();
            scope.define_variable(name, found.into_iter().map(|object| ExprValue::Node(object.yaml)));
        }
    }
}
