//! The marker file that shows the commands of a resource that it requires fencing. The requirement may begin after the
//! resource has started. A file also reaches a runner whose agent is gone, and the clean-up after a killed runner.

use std::{
    fs::{self, File},
    path::{Path, absolute},
};

use quorate_processes::Program;

const FILE: &str = "fencing";

/// Puts the path of the file into the environment of a new instance.
pub(super) fn add_to_environment(folder: &Path, program: &mut Program) {
    let path = absolute(folder.join(FILE)).ok().map(|path| path.to_string_lossy().into_owned());
    program.environment.variables.extend(path.map(|path| (quorate_systemd::FENCING_FILE.to_owned(), path)));
}

/// Creates the file of a new instance if it requires fencing, and otherwise removes that of an earlier instance.
pub(super) fn reset(folder: &Path, requires_fencing: bool) {
    if requires_fencing {
        create(folder);
    } else {
        let _ = fs::remove_file(folder.join(FILE));
    }
}

/// Creates the file.
pub(super) fn create(folder: &Path) {
    if let Err(error) = fs::create_dir_all(folder).and_then(|()| File::create(folder.join(FILE))) {
        tracing::error!(folder = %folder.display(), "cannot record that the instance requires fencing, so restart it: {error}");
    }
}
