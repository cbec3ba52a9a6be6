//! Writes a new folder whole or not at all.

use std::fs;
use std::path::Path;

use super::files::{OutputDir, parent_dir};
use crate::base::temporary;
use crate::cli::exit::Failure;

/// Creates `folder` with all the files, or creates nothing if a write fails.
pub(crate) fn write_folder_atomically(folder: &Path, files: &[(String, String)]) -> Result<(), Failure> {
    let (Some(parent), Some(name)) = (folder.parent(), folder.file_name()) else {
        return Err(Failure::from_output_write_error(folder, &"the path does not end in a directory name"));
    };
    let error = |reason: &dyn std::fmt::Display| Failure::from_output_write_error(folder, reason);
    fs::create_dir_all(parent).map_err(|it| error(&it))?;
    let temporary = temporary::directory_in(parent).map_err(|it| error(&it))?;
    let written = files.iter().try_for_each(|(name, text)| write_file(&temporary.path().join(name), text));
    written.map_err(|failure| if let Failure::Output { reason, .. } = &failure { error(reason) } else { failure })?;
    // This fails if a file or a non-empty directory is already there.
    fs::rename(temporary.path(), parent.join(name)).map_err(|it| error(&it))
}

/// Creates a file and its directory. Whoever may read a script may run it.
fn write_file(path: &Path, text: &str) -> Result<(), Failure> {
    let error = |error: std::io::Error| Failure::from_output_write_error(path, &error);
    fs::create_dir_all(parent_dir(path)).map_err(error)?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    OutputDir::from_path_unchecked(parent_dir(path)).write_new_file(&name, text.as_bytes())?;
    #[cfg(unix)]
    if text.starts_with("#!") {
        use std::os::unix::fs::PermissionsExt;
        let mode = fs::metadata(path).map_err(error)?.permissions().mode();
        fs::set_permissions(path, fs::Permissions::from_mode(mode | (mode & 0o444) >> 2)).map_err(error)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_written_whole_or_not_at_all() {
        let parent = tempfile::tempdir().unwrap();
        let (folder, file) = (parent.path().join("fixes"), |name: &str| (name.to_owned(), "text".to_owned()));
        let failed = write_folder_atomically(&folder, &[file("a.yaml"), file("a.yaml/b.yaml")]);
        assert!(matches!(&failed, Err(Failure::Output { path, .. }) if *path == folder), "{failed:?}");
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
        write_folder_atomically(&folder, &[file("a.yaml"), file("b.yaml")]).unwrap();
        assert!(write_folder_atomically(&folder, &[file("c.yaml")]).is_err());
        assert_eq!([parent.path(), &folder].map(|path| fs::read_dir(path).unwrap().count()), [1, 2]);
    }
}
