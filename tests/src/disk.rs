//! Fault injection for disks and clocks: a small disk that can be filled, a disk whose `fsync` fails, a slow disk, and
//! a wrong clock.
//!
//! All work for root on any Linux, without modules of the kernel: no device mapper, no loop devices.

use std::{
    fs::{self, OpenOptions},
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use crate::agent::Spec;

/// A small disk (a tmpfs) in place of an agent's data folder. The disk outlives the agent, and is invisible to other
/// processes: it is mounted in a private namespace, held by a process that ends with the test.
#[derive(Debug)]
pub struct SmallDisk {
    holder: Child,
    data: PathBuf,
}

impl SmallDisk {
    /// Gives the agent that is to be started a disk of this size, such as `4m`.
    ///
    /// # Panics
    /// When the disk cannot be mounted.
    #[must_use]
    pub fn attach(spec: &mut Spec, size: &str) -> Self {
        fs::create_dir(&spec.data).expect("a new folder");
        // The holder ends when its input is closed, at the latest with this process.
        let script =
            format!("mount -t tmpfs -o size={size} tmpfs '{}' && echo mounted && read end", spec.data.display());
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut holder = command.spawn().expect("unshare can be run");
        let mut line = [0; "mounted".len()];
        let output = holder.stdout.as_mut().expect("its output");
        std::io::Read::read_exact(output, &mut line).expect("a tmpfs can be mounted");
        let namespace = format!("--mount=/proc/{}/ns/mnt", holder.id());
        spec.launcher = ["nsenter", &namespace, "--"].map(str::to_owned).to_vec();
        Self { holder, data: spec.data.clone() }
    }

    /// Returns the path of the disk's content from outside the namespace.
    ///
    /// # Panics
    /// If the data folder has a relative path.
    #[must_use]
    pub fn folder(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.data.strip_prefix("/").expect("an absolute path"))
    }

    /// Fills the disk.
    ///
    /// # Panics
    /// When a write fails for another reason.
    pub fn fill(&self) {
        let mut ballast = OpenOptions::new().create(true).append(true).open(self.ballast()).expect("a file on it");
        let full = loop {
            if let Err(error) = ballast.write_all(&[0; 512]) {
                break error;
            }
        };
        assert_eq!(full.kind(), ErrorKind::StorageFull, "{full}");
    }

    /// Frees the space that `fill` took.
    ///
    /// # Panics
    /// When the disk was not filled.
    pub fn free(&self) {
        fs::remove_file(self.ballast()).expect("it was filled");
    }

    fn ballast(&self) -> PathBuf {
        self.folder().join("ballast")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}

/// Shim between an agent and the C library. It delays syncs like a slow disk. While a marker file exists, it fails them
/// like a broken disk, or holds them if the file is not empty. Writes work as usual, so only code that checks the result
/// of `fsync` notices.
const SHIM: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static bool broken() {
    const char *mark = getenv("BROKEN_DISK"), *slow = getenv("SLOW_DISK");
    if (slow) usleep(1000 * atoi(slow));
    struct stat marker;
    while (mark && stat(mark, &marker) == 0) {
        if (marker.st_size == 0) return true;
        usleep(10000);
    }
    return false;
}

int fsync(int file) {
    if (broken()) { errno = EIO; return -1; }
    return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = ((int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime"))(clock, now);
    const char *wrong = getenv("WRONG_CLOCK");
    if (wrong && clock == CLOCK_REALTIME) now->tv_sec += atol(wrong);
    return result;
}

int fdatasync(int file) {
    if (broken()) { errno = EIO; return -1; }
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file);
}
"#;

/// An agent's disk that can be broken, so that all syncs fail. It is a preloaded library (`LD_PRELOAD`), built here
/// with the C compiler that Rust links with.
#[derive(Debug)]
pub struct BrokenDisk {
    marker: PathBuf,
}

impl BrokenDisk {
    /// Installs the disk for the agent that is to be started. The disk works until it is [broken](Self::fail_syncs).
    ///
    /// # Panics
    /// When there is no C compiler.
    #[must_use]
    pub fn attach(spec: &mut Spec) -> Self {
        let marker = spec.data.with_extension("broken");
        preload_shim(spec, &format!("BROKEN_DISK={}", marker.display()));
        Self { marker }
    }

    /// Makes all further syncs fail.
    ///
    /// # Panics
    /// When the marker file cannot be written.
    pub fn fail_syncs(&self) {
        fs::write(&self.marker, "").expect("a file beside the data folder");
    }

    /// Makes all further syncs wait for the repair.
    ///
    /// # Panics
    /// When the marker file cannot be written.
    pub fn hold_syncs(&self) {
        let draft = self.marker.with_extension("draft");
        fs::write(&draft, "hold")
            .and_then(|()| fs::rename(draft, &self.marker))
            .expect("a file beside the data folder");
    }

    /// Repairs the disk.
    ///
    /// # Panics
    /// When the disk was not broken.
    pub fn repair(&self) {
        fs::remove_file(&self.marker).expect("it was broken");
    }
}

/// Gives the agent that is to be started a disk whose syncs take `sync`.
///
/// # Panics
/// When there is no C compiler.
pub fn slow_disk(spec: &mut Spec, sync: Duration) {
    preload_shim(spec, &format!("SLOW_DISK={}", sync.as_millis()));
}

/// Shifts the wall clock of the agent that is to be started by `seconds`, forward or back.
///
/// # Panics
/// When there is no C compiler.
pub fn wrong_clock(spec: &mut Spec, seconds: i64) {
    preload_shim(spec, &format!("WRONG_CLOCK={seconds}"));
}

/// Builds the shim, and has the agent run with it and this variable.
fn preload_shim(spec: &mut Spec, variable: &str) {
    let [source, library] = ["c", "so"].map(|extension| spec.data.with_extension(extension));
    fs::write(&source, SHIM).expect("a file beside the data folder");
    build(&source, &library);
    spec.launcher = vec!["env".to_owned(), format!("LD_PRELOAD={}", library.display()), variable.to_owned()];
}

fn build(source: &Path, library: &Path) {
    let mut command = Command::new("cc");
    command.args(["-std=gnu23", "-shared", "-fPIC", "-o"]).args([library, source]).arg("-ldl");
    let output = command.output().expect("a C compiler, `cc`, as Rust needs it too");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
