//! The products that the import recognizes by name, from `products.toml`, which describes its columns.

use std::sync::LazyLock;

use serde::Deserialize;

use crate::base::VecMap;
use crate::import::syntax::pattern::GlobPattern;

static PRODUCTS: LazyLock<Vec<Product>> = LazyLock::new(|| {
    let file: File = toml::from_str(include_str!("products.toml")).expect("every import parses the embedded table");
    file.product
});
static BY_NAME: LazyLock<VecMap<&str, Vec<&Product>>> = LazyLock::new(|| {
    let mut all: VecMap<&str, Vec<&Product>> = VecMap::new();
    for product in PRODUCTS.iter() {
        product.names.iter().for_each(|name| all.entry(name).or_default().push(product));
    }
    all
});

#[derive(Deserialize)]
struct File {
    product: Vec<Product>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::import) struct Product {
    names: Vec<String>,
    images: Vec<String>,
    traits: Vec<Trait>,
    pub(in crate::import) ports: Vec<u64>,
    pub(in crate::import) env: Vec<String>,
    pub(in crate::import) role_settings: Vec<String>,
    pub(in crate::import) voting_roles: Vec<String>,
    pub(in crate::import) voting_features: Vec<String>,
    pub(in crate::import) copies: Option<u32>,
    pub(in crate::import) copy_settings: Option<[String; 2]>,
    pub(in crate::import) max_down: Option<u32>,
    pub(in crate::import) parity_setting: Option<String>,
    pub(in crate::import) witness: Option<String>,
    pub(in crate::import) stop_signal: Option<String>,
    pub(in crate::import) data_directory: Option<String>,
    injector: Option<Injector>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::import) struct Injector {
    pub(in crate::import) webhook: String,
    pub(in crate::import) annotation: String,
}

pub(in crate::import) fn injectors() -> impl Iterator<Item = &'static Injector> {
    PRODUCTS.iter().filter_map(|product| product.injector.as_ref())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::import) enum Trait {
    QuorumMember,
    DataStore,
    /// A data store that also needs a majority of its voting members.
    Majority,
    /// A member that stops gracefully leaves the group, so that a smaller majority is needed.
    Shrinks,
    /// It is commonly run without a disk, as a cache or for recent metrics.
    Disposable,
    /// It keeps its state in the process or in an embedded database, unless it is set up for clustering.
    SingleReplica,
    /// A cache, or a proxy through which an application reaches its database.
    DatabaseHelper,
    /// It keeps no data of its own, although it accompanies a database or has a volume.
    KeepsNoData,
    /// It processes background jobs.
    Worker,
    /// It ships logs, metrics, traces or files, and requests do not wait for it.
    Bystander,
    ReverseProxy,
    /// It configures proxies or agents, which keep working without it.
    ProxyControlPlane,
    /// It applies a desired state, such as that of a repository, and applications keep running without it.
    Reconciler,
    /// It sets the replicas of another workload by the size of the cluster.
    ProportionalScaler,
    /// A controller whose replicas elect a leader by default.
    ElectsLeader,
    /// It serves container images, which it keeps in its `data_directory` unless it has an object store.
    Registry,
}

impl Trait {
    pub(in crate::import) fn products(self) -> impl Iterator<Item = &'static Product> + Clone {
        PRODUCTS.iter().filter(move |product| product.has(self))
    }

    /// Whether a word of `name` is that of such a product.
    pub(in crate::import) fn is_in_name(self, name: &str) -> bool {
        in_name(name).any(|product| product.has(self))
    }

    /// Whether `image` is one that such a product lists.
    pub(in crate::import) fn has_image(self, image: &str) -> bool {
        let mut patterns = self.products().flat_map(|product| &product.images);
        patterns.any(|pattern| image_fits(image, &GlobPattern::new(pattern)))
    }
}

impl Product {
    pub(in crate::import) fn has(&self, wanted: Trait) -> bool {
        self.traits.contains(&wanted)
    }
}

/// The products with exactly this name.
pub(in crate::import) fn called(name: &str) -> impl Iterator<Item = &'static Product> + use<> {
    BY_NAME.get(name).into_iter().flatten().copied()
}

/// The products that a word of `name` names, with or without a trailing version number.
pub(in crate::import) fn in_name(name: &str) -> impl Iterator<Item = &'static Product> {
    words(name).flat_map(|word| called(&word).chain(called(without_version(&word))))
}

/// The lower-case words of a name.
pub(in crate::import) fn words(name: &str) -> impl Iterator<Item = String> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_ascii_lowercase)
}

pub(in crate::import) fn without_version(word: &str) -> &str {
    word.trim_end_matches(|c: char| c.is_ascii_digit())
}

/// Whether `pattern` matches the repository of `image`, or its end after any `/`. For example, `etcd` and `coreos/etcd`
/// both match `example.org/coreos/etcd:v3.6.4`.
pub(in crate::import) fn image_fits(image: &str, pattern: &GlobPattern) -> bool {
    let repository = repository(image);
    let mut endings = repository.match_indices('/').map(|(at, _)| &repository[at + 1..]);
    pattern.fits(repository) || endings.any(|ending| pattern.fits(ending))
}

/// The image without its tag and digest.
pub(in crate::import) fn repository(image: &str) -> &str {
    let reference = image.split('@').next().unwrap_or_default();
    reference.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(reference, |it| it.0)
}
