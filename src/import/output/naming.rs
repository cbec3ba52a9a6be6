//! Converts object names into unique scenario names, which consist of lower-case letters, digits and dashes.

use crate::base::{Collect, VecSet};

/// The maximum length of a DNS label, and so of a name in a scenario. Source: RFC 1123.
const MAX_DNS_LABEL_LENGTH: usize = 63;

#[derive(Clone, Debug, Default)]
pub(crate) struct UniqueNameAllocator {
    used_names: VecSet<String>,
}

impl UniqueNameAllocator {
    pub(crate) fn with_reserved(taken: &[&str]) -> UniqueNameAllocator {
        UniqueNameAllocator { used_names: taken.iter().map(|name| (*name).to_owned()).collect_set() }
    }

    /// Allocates the first unused name in `candidates`. If all are in use, appends a number to the last one.
    pub(crate) fn allocate_first_unused(&mut self, candidates: &[&str]) -> String {
        let labels = candidates.iter().map(|name| to_dns_label(name)).collect_vec();
        let free = labels.iter().find(|name| !self.used_names.contains(*name)).cloned();
        let name = free.unwrap_or_else(|| {
            let last = labels.last().map_or("x", String::as_str);
            let numbered = |number: u32| {
                let end = format!("-{number}");
                format!("{}{end}", last[..last.len().min(MAX_DNS_LABEL_LENGTH - end.len())].trim_end_matches('-'))
            };
            (2..).map(numbered).find(|name| !self.used_names.contains(name)).unwrap_or_default()
        });
        self.used_names.insert(name.clone());
        name
    }
}

/// Converts a text to a DNS label. Returns `x` if it contains no ASCII letter or digit.
pub(crate) fn to_dns_label(text: &str) -> String {
    let mut label = String::new();
    for c in text.chars().map(|c| c.to_ascii_lowercase()) {
        if c.is_ascii_alphanumeric() {
            label.push(c);
        } else if !label.is_empty() && !label.ends_with('-') {
            label.push('-');
        }
    }
    label.truncate(MAX_DNS_LABEL_LENGTH);
    label.truncate(label.trim_end_matches('-').len());
    if label.is_empty() { "x".to_owned() } else { label }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocated_names_are_unique_dns_labels() {
        let mut names = UniqueNameAllocator::with_reserved(&["masters"]);
        assert_eq!(names.allocate_first_unused(&["web", "shop-web"]), "web");
        assert_eq!(names.allocate_first_unused(&["web", "shop-web"]), "shop-web");
        assert_eq!(names.allocate_first_unused(&["web", "shop-web"]), "shop-web-2");
        assert_eq!(names.allocate_first_unused(&["masters"]), "masters-2");
        assert_eq!(names.allocate_first_unused(&["Größe.v1_x-"]), "gr-e-v1-x");
        let long = "a".repeat(90);
        let lengths = [(); 2].map(|()| names.allocate_first_unused(&[&long]).len());
        assert_eq!(lengths, [63, 63]);
        assert_eq!(to_dns_label("${NAME}"), "name");
        assert_eq!(to_dns_label("--"), "x");
    }
}
