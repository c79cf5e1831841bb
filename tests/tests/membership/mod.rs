//! System tests of membership: clusters form, change and end as agents start, leave, crash and are evicted.

use std::{fs, io::ErrorKind, path::Path};

mod addresses;
mod crash;
mod data_folders;
mod evict;
mod form;
mod grpc;
mod leave;
mod pause;
mod random_returns;
mod refuse;
mod restart;
mod seeds;
mod wire;

/// Copies a data folder while its agent runs.
/// Copies the data folder of an agent that runs, as a snapshot of its disk would.
fn copy_running(agent: &quorate_tests::Agent, to: &Path) {
    agent.sigstop();
    copy(&agent.spec().data, to);
    agent.sigcont();
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
        match fs::copy(file.path(), to.join(file.file_name())) {
            // The agent writes a file under a temporary name and renames it, so a listed name can be gone.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            copied => assert!(copied.is_ok(), "{copied:?}"),
        }
    }
}
