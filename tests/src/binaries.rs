//! Locates the programs under test. Each test process builds them once, so they are never stale. To test programs that
//! were built elsewhere, set `QUORATE_TEST_PROGRAMS` to their folder.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

/// Environment variable with the folder of prebuilt programs to test.
const PROGRAMS_VARIABLE: &str = "QUORATE_TEST_PROGRAMS";
/// Environment variable with the folder of the programs of the previous release.
const PREVIOUS_VARIABLE: &str = "QUORATE_PREVIOUS_PROGRAMS";

/// Paths of the programs.
pub(crate) struct Binaries {
    pub(crate) quorated: PathBuf,
    pub(crate) quorate: PathBuf,
}

/// Builds the programs, unless this process has done so already. Call it before a timed measurement.
///
/// # Panics
/// When they cannot be built.
pub fn build_programs() {
    binaries();
}

/// The agent under test.
#[must_use]
pub fn agent_program() -> &'static Path {
    &binaries().quorated
}

/// The CLI under test.
#[must_use]
pub fn cli_program() -> &'static Path {
    &binaries().quorate
}

/// Returns the folder with `quorated` and `quorate` of the previous release. `make check-upgrade` builds them, and names
/// their folder in `QUORATE_PREVIOUS_PROGRAMS`.
///
/// # Panics
/// When that variable is not set.
#[must_use]
pub fn previous_programs() -> PathBuf {
    let folder = env::var_os(PREVIOUS_VARIABLE);
    folder.unwrap_or_else(|| panic!("{PREVIOUS_VARIABLE} is not set: run `make check-upgrade`")).into()
}

/// Returns the programs, and builds them at the first call.
///
/// # Panics
/// When they cannot be built.
pub(crate) fn binaries() -> &'static Binaries {
    static BINARIES: OnceLock<Result<Binaries, String>> = OnceLock::new();
    BINARIES.get_or_init(find).as_ref().unwrap_or_else(|error| panic!("{error}"))
}

fn find() -> Result<Binaries, String> {
    let folder = match env::var_os(PROGRAMS_VARIABLE) {
        Some(folder) => PathBuf::from(folder),
        None => build()?,
    };
    let program = |name: &str| {
        let path = folder.join(name);
        if path.is_file() { Ok(path) } else { Err(format!("{} is not there", path.display())) }
    };
    Ok(Binaries { quorated: program("quorated")?, quorate: program("quorate")? })
}

/// Builds the programs with the profile of this test, and returns their folder.
fn build() -> Result<PathBuf, String> {
    let folder = profile_folder();
    let profile = folder.file_name().and_then(|name| name.to_str()).unwrap_or("debug");
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    if profile == "debug" {
        // These two tests depend on the programs. Cargo builds them with the features and the profile of all other tests.
        command.args(["test", "--quiet", "--no-run", "--test", "agent", "--test", "cli"]);
    } else {
        command.args(["build", "--quiet", "-p", "quorate-agent", "-p", "quorate-cli", "--bins", "--profile", profile]);
    }
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    // The build script of ring watches what cargo has set for this test. Each change would compile most libraries again.
    let is_of_test = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_of_test)) {
        command.env_remove(name);
    }
    let output = command.output().map_err(|error| format!("cargo cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(folder);
    }
    Err(format!("quorated and quorate cannot be built:\n{}", String::from_utf8_lossy(&output.stderr)))
}

/// The folder of the profile this test was built with. Cargo keeps its lock there.
fn profile_folder() -> PathBuf {
    let test = env::current_exe().expect("the test has a path");
    let folder = test.ancestors().find(|folder| folder.join(".cargo-lock").exists());
    folder.expect("the test is in the target folder").to_owned()
}
