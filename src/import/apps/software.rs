//! Guesses from names and arguments what kind of software a container or workload runs.

use super::{App, image_name, is_mesh_proxy};
use crate::import::profiles::recognized::{self, Trait};
use crate::import::syntax::tree::YamlRef;

/// The general words for what some products are, by which a container is recognized too.
const PROXY_WORDS: &str = "proxy";
const DATABASE_WORDS: &str = "sql";
const WORKER_WORDS: &str = "worker queue consumer cron scheduler";
const BYSTANDER_WORDS: &str = "log logs logger logging shipper syslog exporter metrics reloader reload sync backup";
/// Words in workload names that suggest a controller or scheduler, whose work a second replica would duplicate.
pub(super) const CONTROLLER_NAME_KEYWORDS: &str =
    "controller operator scheduler autoscaler cron beat celerybeat singleton";
/// Words in the names of controllers that can safely run several replicas, such as ingress controllers and webhooks.
const MULTI_REPLICA_KEYWORDS: &str = "ingress gateway admission webhook";

/// The names of the container and of its image.
fn names(container: YamlRef<'_>) -> [&str; 2] {
    [container.text_at("name").unwrap_or_default(), image_name(container)]
}

/// Whether `name` has the name of a product with this trait, or one of the general `words` for such a product.
pub(super) fn suggests(name: &str, wanted: Trait, words: &str) -> bool {
    wanted.is_in_name(name) || name_contains_listed_word(name, words)
}

fn is_named(container: YamlRef<'_>, wanted: Trait, words: &str) -> bool {
    names(container).iter().any(|name| suggests(name, wanted, words))
}

/// Whether a container does work that requests do not need, such as logging. A word of the workload's name does not
/// count: in `metrics-api`, it describes the application.
pub(super) fn is_bystander(container: YamlRef<'_>, workload: &str) -> bool {
    let is_specific = |word: &str| !name_contains_listed_word(workload, recognized::without_version(word));
    let mut words = names(container).into_iter().flat_map(recognized::words);
    words.any(|word| suggests(&word, Trait::Bystander, BYSTANDER_WORDS) && is_specific(&word))
}

/// Whether a container is a bystander, a mesh proxy or a proxy to a database, and so not an application of its own.
pub(super) fn is_auxiliary(container: YamlRef<'_>, workload: &str) -> bool {
    is_bystander(container, workload) || is_mesh_proxy(&container) || is_database_helper(container)
}

pub(super) fn is_database_helper(container: YamlRef<'_>) -> bool {
    is_named(container, Trait::DatabaseHelper, DATABASE_WORDS)
}

pub(super) fn is_worker(container: YamlRef<'_>) -> bool {
    is_named(container, Trait::Worker, WORKER_WORDS)
}

pub(super) fn is_reverse_proxy(container: YamlRef<'_>) -> bool {
    is_named(container, Trait::ReverseProxy, PROXY_WORDS) && !is_database_helper(container)
}

/// Whether the name of the workload or of an image suggests a controller that no request passes through.
pub(super) fn is_controller(app: &App<'_>) -> bool {
    is_app_named(app, CONTROLLER_NAME_KEYWORDS)
        && !is_app_named(app, MULTI_REPLICA_KEYWORDS)
        && !app.table.has_key("router")
}

/// Whether the name of the workload or of an image has one of the space-separated `words`.
pub(crate) fn is_app_named(app: &App<'_>, words: &str) -> bool {
    let mut names = app.containers().map(image_name).chain([app.object.name]);
    names.any(|name| name_contains_listed_word(name, words))
}

/// Whether the containers' arguments and environment variables turn leader election on or off. `None` if they do not
/// mention it, and the product has no known default.
pub(crate) fn leader_election_enabled(app: &App<'_>) -> Option<bool> {
    let mentions =
        args_and_env(app).map(|setting| setting.to_ascii_lowercase().replace('_', "-")).filter_map(|setting| {
            let (name, value) = setting.split_once('=').unwrap_or((&setting, "true"));
            let is_about = ["leader-elect", "leaderelect", "election-id"].iter().any(|part| name.contains(part));
            is_about.then_some((value == "false") == name.contains("disable"))
        });
    let elects =
        |container: YamlRef<'_>| container.text_at("image").is_some_and(|it| Trait::ElectsLeader.has_image(it));
    mentions.min().or_else(|| app.containers().any(elects).then_some(true))
}

/// The words of the containers' commands, and their environment variables as `NAME=VALUE`.
pub(crate) fn args_and_env<'a>(app: &App<'a>) -> impl Iterator<Item = String> + use<'a> {
    app.containers().flat_map(|container| {
        let words = container.command_and_args().filter_map(YamlRef::text).map(str::to_owned);
        let assignment = |at: YamlRef<'_>| Some(format!("{}={}", at.text_at("name")?, at.text_at("value")?));
        words.chain(container.items_at("env").filter_map(assignment))
    })
}

/// Whether a word of `name`, with or without a trailing version number, is in the space-separated `word_list`.
pub(super) fn name_contains_listed_word(name: &str, word_list: &str) -> bool {
    recognized::words(name).any(|word| {
        let plain = recognized::without_version(&word);
        word_list.split_ascii_whitespace().any(|known| known == word || known == plain)
    })
}
