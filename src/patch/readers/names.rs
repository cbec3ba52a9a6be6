//! What the name of a file or a directory says about the environments that it is for. Nothing else shows whether an
//! overlay that another builds on is deployed too, or which of several values files is an environment's own.

use std::path::{Path, PathBuf};

use crate::base::{Collect, VecSet};

const ENVIRONMENT_WORDS: &str = "prod production prd live preprod staging stage stg dev develop development test \
    testing qa uat sandbox demo canary preview";
const COMMON_WORDS: &str = "base bases common shared default defaults global component components version versions \
    image images secret secrets";

fn has_word(name: &str, listed: &str) -> bool {
    let name = name.to_lowercase();
    name.split(|c: char| !c.is_alphabetic()).any(|word| listed.split_whitespace().any(|known| known == word))
}

/// The innermost directory around `path` that has all `others`. Its name tells none of them apart.
pub(super) fn shared_directory<'p>(path: &'p Path, others: &[PathBuf]) -> &'p Path {
    path.ancestors().skip(1).find(|it| others.iter().all(|other| other.starts_with(it))).unwrap_or(path)
}

/// The parts of a path below `top`.
fn parts(path: &Path, top: &Path) -> Vec<String> {
    path.strip_prefix(top).unwrap_or(path).iter().map(|part| part.to_string_lossy().into_owned()).collect_vec()
}

/// The parts of a path that name an environment, such as `prod-eu`.
pub(super) fn environments(path: &Path, top: &Path) -> VecSet<String> {
    parts(path, top).into_iter().filter(|part| has_word(part, ENVIRONMENT_WORDS)).collect_set()
}

/// Whether a path says that it is for all environments.
pub(super) fn is_common(path: &Path, top: &Path) -> bool {
    parts(path, top).iter().any(|part| has_word(part, COMMON_WORDS))
}
