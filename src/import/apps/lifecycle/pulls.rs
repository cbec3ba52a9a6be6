//! Estimates how long large images take to pull, from the sizes that the Nodes list.

use crate::base::Collect;
use crate::import::apps::App;
use crate::import::objects::lookup::ObjectIndex;
use crate::import::output::tables::{toml_seconds, toml_uniform};
use crate::import::profiles::recognized::repository;
use crate::scenario::guesses::row::Guess;

/// The fastest and the slowest usual pull, in bytes per second. The estimate behind the default of `image_pull`.
const PULL_RATES: [u64; 2] = [100_000_000, 50_000_000];
/// The size from which a pull takes longer than the rest of a pod's start, in bytes. An estimate.
const LARGE_IMAGE_BYTES: u64 = 1_000_000_000;
const BYTES_PER_GB: f64 = 1e9;

pub(crate) fn estimate_pull_times(apps: &mut [App<'_>], lookup: &ObjectIndex<'_>) {
    let listed = lookup.all_of_kind("Node").flat_map(|node| node.yaml.items_at("status.images"));
    let named = listed.flat_map(|image| image.items_at("names").map(move |name| (name, image)));
    let sizes = named.filter_map(|(name, image)| Some((canonical(name.text()?), image.u64_at("sizeBytes")?)));
    let sizes = sizes.collect_map();
    if sizes.is_empty() {
        return;
    }
    for app in apps {
        let containers = app.pod_spec.items_at("containers").chain(app.pod_spec.items_at("initContainers"));
        let images = containers.filter_map(|container| container.text_at("image")).map(canonical).collect_set();
        let bytes = images.iter().filter_map(|image| sizes.get(image)).copied().fold(0, u64::saturating_add);
        if bytes >= LARGE_IMAGE_BYTES {
            let time = toml_uniform(PULL_RATES.map(|rate| toml_seconds(bytes / rate)));
            let reason = format!("a Node lists its images with {:.1} GB", bytes as f64 / BYTES_PER_GB);
            app.table.add_assumed(Guess::ImagePull, "image_pull", time, reason);
        }
    }
}

/// One spelling for a reference in a manifest and in a Node's status, where it has its registry and a tag or digest.
fn canonical(image: &str) -> String {
    let short = image.trim_start_matches("docker.io/").trim_start_matches("library/");
    match short.split_once('@') {
        Some((_, digest)) => digest.to_owned(),
        None if repository(short) == short => format!("{short}:latest"),
        None => short.to_owned(),
    }
}
