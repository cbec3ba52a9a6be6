//! Reads `[[subnet]]`.

use super::NameReference;
use crate::base::Collect;
use crate::config::{Diagnostic, Item, code};
use crate::scenario::context::ReadContext;
use crate::world::spec::{Spec, Subnet};

/// The number of IPv4 addresses, which bounds the size of a subnet.
pub(super) const MAX_SUBNET_IP_ADDRESSES: u64 = 1 << 32;

pub(in crate::scenario) fn read_subnets(ctx: &mut ReadContext<'_>, item: &Item<'_>, spec: &Spec) -> Vec<Subnet> {
    let mut subnets: Vec<Subnet> = Vec::new();
    let pools = spec.pools.entries().map(|(id, pool)| (pool.name.as_str(), id)).collect_map();
    for mut reader in item.tables() {
        ctx.resolved_toml.write_table_header("[[subnet]]");
        let keys = ["name", "addresses", "per_node"];
        let [name, addresses, per_node] = keys.map(|key| ctx.read_required_and_record(&mut reader, key));
        reader.finish();
        let per_node = per_node.entries().into_iter().filter_map(|(key, amount)| {
            let pool = NameReference { name: key.name.clone(), place: key.place };
            pool.resolve(&pools, "node pool", ctx.problems).zip(amount.u64(1..=MAX_SUBNET_IP_ADDRESSES))
        });
        let per_node = per_node.collect_vec();
        let (Some(text), Some(size)) = (name.string(), addresses.u64(0..=MAX_SUBNET_IP_ADDRESSES)) else { continue };
        if text.is_empty() || !text.chars().all(|it| it.is_ascii_alphanumeric() || it == '-' || it == '_') {
            name.error(code::VALUE, "a subnet's name must consist of letters, digits, `-` and `_`");
        } else if subnets.iter().any(|other| other.name == text) {
            name.error(code::VALUE, format!("two subnets are named `{text}`: rename one of them"));
        }
        let subnet = Subnet { name: text.to_owned(), addresses: size, per_node };
        let used = subnet.addresses_used_at_start(spec);
        if used > size {
            let message = format!("subnet `{text}` has {size} addresses, but its nodes already take {used}");
            let help = "correct `addresses` or `per_node`; as it is, not even a replacement node may fit";
            ctx.problems.report(Diagnostic::warning(code::VALUE, message, addresses.place()).help(help));
        }
        subnets.push(subnet);
    }
    subnets
}
