//! The type that kubectl gives a YAML scalar, and the syntax of names, labels, ports and percentages.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serde::Deserialize;

use crate::config::labels::{is_label_key, is_label_value, is_subdomain};
use crate::config::quantity::is_label;
use crate::import::syntax::tree::YamlRef;

/// In bytes. Source: the messages of kube-apiserver 1.34.
const MAX_PORT_NAME_LEN: usize = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::import) enum Scalar<'a> {
    Bool,
    Int(i64),
    Float,
    Text(&'a str),
}

impl<'a> Scalar<'a> {
    /// `None` for a list, a mapping or null.
    pub(in crate::import) fn of(yaml: YamlRef<'a>) -> Option<Scalar<'a>> {
        let text = yaml.text()?;
        Some(if yaml.is_quoted() {
            Scalar::Text(text)
        } else if yaml.as_bool().is_some() {
            Scalar::Bool
        } else if !text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c)) {
            Scalar::Text(text)
        } else if let Some(number) = yaml.as_int() {
            Scalar::Int(number)
        } else if text.parse::<f64>().is_ok_and(f64::is_finite) {
            Scalar::Float
        } else {
            Scalar::Text(text)
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Format {
    Cidr,
    ClusterIp,
    DnsLabel,
    LabelKey,
    LabelValue,
    /// A map from label keys to label values.
    Labels,
    PathSegment,
    Port,
    /// A count, or a percentage up to 100.
    Share,
    Subdomain,
    /// A count or any percentage.
    Surge,
    /// A port, or 0 for the default.
    TargetPort,
}

impl Format {
    pub(super) fn accepts(self, value: Scalar<'_>) -> bool {
        match value {
            Scalar::Text(text) => self.accepts_text(text),
            Scalar::Int(number) if self == Format::Port => u16::try_from(number).is_ok_and(|port| port > 0),
            Scalar::Int(number) if self == Format::TargetPort => u16::try_from(number).is_ok(),
            Scalar::Int(number) => number >= 0,
            Scalar::Bool | Scalar::Float => false,
        }
    }

    fn accepts_text(self, text: &str) -> bool {
        match self {
            Format::Cidr => is_cidr(text.trim()),
            Format::ClusterIp => text == "None" || text.parse::<IpAddr>().is_ok(),
            Format::DnsLabel => is_label(text),
            Format::LabelKey => is_label_key(text),
            Format::LabelValue | Format::Labels => is_label_value(text),
            Format::PathSegment => !text.contains(['/', '%']) && !matches!(text, "." | ".."),
            Format::Port | Format::TargetPort => is_port_name(text),
            Format::Share => percentage(text).is_some_and(|percent| percent <= 100),
            Format::Subdomain => is_subdomain(text),
            Format::Surge => percentage(text).is_some(),
        }
    }

    /// Completes "it must be".
    pub(super) fn description(self) -> &'static str {
        self.requirement().trim_start_matches("must be ")
    }

    pub(super) const fn requirement(self) -> &'static str {
        match self {
            Format::Cidr => "must be a range of addresses, such as 10.0.0.0/8",
            Format::ClusterIp => "must be an IP address or None",
            Format::DnsLabel => "must be up to 63 lower-case letters, digits and inner `-`",
            Format::LabelKey => "must be a label key, such as example.com/role",
            Format::LabelValue | Format::Labels => "must be up to 63 letters, digits and inner `-`, `_` or `.`",
            Format::PathSegment => "must be a name without `/` or `%`",
            Format::Port | Format::TargetPort => {
                "must be a number from 1 to 65535 without quotes, or a short lower-case name"
            }
            Format::Share => "must be a count, or a percentage up to 100%",
            Format::Subdomain => "must be lower-case letters, digits and inner `-` or `.`",
            Format::Surge => "must be a count or a percentage",
        }
    }
}

pub(super) fn percentage(text: &str) -> Option<u64> {
    text.strip_suffix('%').filter(|digits| !digits.starts_with('+'))?.parse().ok()
}

fn is_cidr(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else { return false };
    let Ok(address) = address.parse::<IpAddr>() else { return false };
    let bits = if address.is_ipv4() { Ipv4Addr::BITS } else { Ipv6Addr::BITS };
    length.parse::<u32>().is_ok_and(|length| length <= bits)
}

fn is_port_name(text: &str) -> bool {
    let has_letter = text.contains(|c: char| c.is_ascii_lowercase());
    text.len() <= MAX_PORT_NAME_LEN && is_label(text) && has_letter && !text.contains("--")
}
