//! Checks whether a PostgreSQL server has ended. The resource agent `pgsqlms` cannot confirm that after a crash: its
//! `stop` fails, and its `monitor` may wait for ever.

use std::{env, ffi::OsString, fs, io, os::unix::fs::MetadataExt as _, path::Path};

/// The default of the resource agent's parameter `pgdata`.
const DEFAULT_FOLDER: &str = "/var/lib/pgsql/data";

pub(super) fn is_pgsqlms(agent: &str) -> bool {
    Path::new(agent).ends_with("pgsqlms")
}

/// Returns whether a resource agent is `pgsqlms`, and its server certainly has no process, whoever has started it.
pub(super) fn has_ended(agent: &str) -> bool {
    let parameter = |name: &str| env::var(format!("OCF_RESKEY_{name}")).ok().filter(|value| !value.is_empty());
    let folder = parameter("datadir").or_else(|| parameter("pgdata")).unwrap_or_else(|| DEFAULT_FOLDER.to_owned());
    let found = is_pgsqlms(agent).then(|| find_server(Path::new(&folder)));
    if let Some(Ok(Some(pid))) = &found {
        eprintln!("PostgreSQL's process {} uses {folder}", pid.display());
    }
    matches!(found, Some(Ok(None)))
}

/// Returns the id of a process that may use a data folder. All processes of a server have that as their working folder.
fn find_server(folder: &Path) -> io::Result<Option<OsString>> {
    let identity = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino()));
    // If the folder is wrong or missing, any server counts.
    let data = identity(folder).ok().filter(|_| folder.join("PG_VERSION").exists());
    for entry in fs::read_dir("/proc")? {
        let pid = entry?.file_name();
        let process = Path::new("/proc").join(&pid);
        let name = match fs::read(process.join("comm")) {
            Ok(name) => String::from_utf8_lossy(&name).into_owned(),
            // The entry is no process, or the process has ended.
            Err(_) if !process.join("comm").exists() => continue,
            Err(error) => return Err(error),
        };
        if name.contains("postgres") || name.contains("postmaster") {
            match identity(&process.join("cwd")) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Ok(other) if data.is_some_and(|data| data != other) => {}
                _ => return Ok(Some(pid)),
            }
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read as _,
        os::unix::fs::symlink,
        process::{Command, Stdio},
    };

    use super::*;

    #[test]
    fn p1_server_that_no_runner_has_started_is_found() {
        let folder = tempfile::tempdir().unwrap();
        let (folder, program) = (folder.path(), folder.path().join("postgres"));
        fs::write(folder.join("PG_VERSION"), "15").unwrap();
        symlink("/bin/sh", &program).unwrap();
        let mut command = Command::new(program);
        command.args(["-c", "echo; read line"]).current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut server = command.spawn().unwrap();
        server.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        assert!(find_server(folder).unwrap().is_some());
        assert!(find_server(&folder.join("wrong")).unwrap().is_some());
        server.wait().unwrap();
    }
}
