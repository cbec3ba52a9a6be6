//! Reads a file that has git's conflict markers. Source: git-merge(1), "How conflicts are presented".

/// Which versions of the file a line belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Region {
    Both,
    Ours,
    /// The common ancestor, which the styles `diff3` and `zdiff3` show.
    Base,
    Theirs,
}

const MARKERS: [(&str, Region); 4] =
    [("<<<<<<<", Region::Ours), ("|||||||", Region::Base), ("=======", Region::Theirs), (">>>>>>>", Region::Both)];

/// The text with our side of each conflict, and with their side. `None` if it has no conflict.
pub(super) fn sides(text: &str) -> Option<[String; 2]> {
    text.lines().find(|line| line.starts_with(MARKERS[0].0))?;
    Some([Region::Ours, Region::Theirs].map(|side| keep(text, side)))
}

fn keep(text: &str, side: Region) -> String {
    let mut region = Region::Both;
    let mut kept = String::new();
    for line in text.split_inclusive('\n') {
        match MARKERS.iter().find(|(marker, _)| line.starts_with(marker)) {
            Some((_, next)) => region = *next,
            None if region == Region::Both || region == side => kept += line,
            None => {}
        }
    }
    kept
}
