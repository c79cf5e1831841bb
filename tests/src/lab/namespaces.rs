//! Creates and removes network namespaces with the command `ip`, and cleans up after killed test runs.

use std::{
    fs::File,
    io::Write,
    os::fd::AsFd,
    path::Path,
    process::{Command, Stdio},
    sync::Once,
    thread::{self, JoinHandle},
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// Prefix of the names of this suite's namespaces. The id of the creating process follows it.
pub(super) const PREFIX: &str = "qrt";

/// Fails when namespaces cannot be made here, and says what is missing.
pub(super) fn check_privileges() {
    let root = rustix::process::geteuid().is_root();
    assert!(root, "these tests make network namespaces and need root: run them as root, e.g. with sudo -E");
    let result = Command::new("ip").args(["netns", "list"]).output();
    let works = result.as_ref().is_ok_and(|output| output.status.success());
    assert!(works, "these tests need the command `ip` with `ip netns` (Debian package iproute2): {result:?}");
}

/// Removes the namespaces of killed test runs, at the first call only.
pub(super) fn remove_stale() {
    static ONCE: Once = Once::new();
    ONCE.call_once(remove_all_stale);
}

/// Removes the namespaces of ended processes. Namespaces with this process's id are stale too: they are from an earlier
/// process with the same id.
fn remove_all_stale() {
    let own_pid = std::process::id().to_string();
    let listing = Command::new("ip").args(["netns", "list"]).output().map(|output| output.stdout).unwrap_or_default();
    for name in String::from_utf8_lossy(&listing).lines().filter_map(|line| line.split_whitespace().next()) {
        let pid = name.strip_prefix(PREFIX).and_then(|rest| rest.trim_start_matches('-').split('-').next());
        if pid.is_some_and(|pid| pid == own_pid || !Path::new("/proc").join(pid).exists()) {
            remove(name);
        }
    }
}

/// Removes a namespace, if it exists.
pub(super) fn remove(name: &str) {
    let _ = Command::new("ip").args(["netns", "del", name]).output();
}

/// Runs `work` in a new thread in a namespace.
pub(super) fn spawn_in<T: Send + 'static>(namespace: &str, work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    let path = Path::new("/var/run/netns").join(namespace);
    let file = File::open(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    thread::spawn(move || {
        move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network)).expect("root can enter a namespace");
        work()
    })
}

/// Runs `ip`, which must succeed.
pub(super) fn ip(args: &[&str]) {
    let output = Command::new("ip").args(args).output().expect("`ip` can be run");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success(),
        "`ip {}` failed: {stderr} (namespaces need root and CAP_SYS_ADMIN)",
        args.join(" ")
    );
}

/// Runs several `ip` commands in a namespace as one batch. A fault that is instant on a real machine must not happen
/// piecemeal on a busy host.
pub(super) fn ip_batch(namespace: &str, commands: impl IntoIterator<Item = String>) {
    let commands: String = commands.into_iter().map(|command| command + "\n").collect();
    let mut ip = Command::new("ip");
    ip.args(["-n", namespace, "-batch", "-"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = ip.spawn().expect("`ip` can be run");
    let mut input = child.stdin.take().expect("its input");
    input.write_all(commands.as_bytes()).expect("`ip` reads its commands");
    drop(input);
    let output = child.wait_with_output().expect("`ip` ends");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "`ip` in {namespace} failed: {stderr}\n{commands}");
}
