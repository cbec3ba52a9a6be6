//! The syntax of Kubernetes labels and DNS subdomains.

pub(crate) const EXCLUSION_LABEL: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

/// Lengths in bytes. Source: the messages of kube-apiserver 1.34.
const MAX_SUBDOMAIN_LEN: usize = 253;
const MAX_LABEL_LEN: usize = 63;

/// Whether `text` starts and ends with a letter or digit, and has only those and `inner` between.
fn is_word(text: &str, inner: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    text.starts_with(is_plain) && text.ends_with(is_plain) && text.chars().all(|c| is_plain(c) || inner.contains(c))
}

pub(crate) fn is_subdomain(text: &str) -> bool {
    let is_lower_case = !text.contains(|c: char| c.is_ascii_uppercase());
    text.len() <= MAX_SUBDOMAIN_LEN && is_lower_case && text.split('.').all(|part| is_word(part, "-"))
}

fn is_label_name(text: &str) -> bool {
    text.len() <= MAX_LABEL_LEN && is_word(text, "-_.")
}

pub(crate) fn is_label_key(text: &str) -> bool {
    text.split_once('/').map_or(is_label_name(text), |(prefix, name)| is_subdomain(prefix) && is_label_name(name))
}

pub(crate) fn is_label_value(text: &str) -> bool {
    text.is_empty() || is_label_name(text)
}
