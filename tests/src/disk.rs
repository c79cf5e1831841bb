//! Disks that fail: one that is small and can be filled, one that does not take what it is told to keep, and one that is slow.
//! And a clock that is wrong.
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

/// A small disk (a tmpfs) in the place of an agent's data folder. It outlives the agent, and nobody else sees it: it is
/// mounted in a namespace of its own, which a process holds that ends with the test.
#[derive(Debug)]
pub struct SmallDisk {
    holder: Child,
    data: PathBuf,
}

impl SmallDisk {
    /// Gives the agent that is to be started a disk of this size, such as `4m`.
    ///
    /// # Panics
    /// When it cannot be mounted.
    #[must_use]
    pub fn under(spec: &mut Spec, size: &str) -> Self {
        fs::create_dir(&spec.data).expect("a new folder");
        // It ends when its input does: with this process at the latest.
        let script =
            format!("mount -t tmpfs -o size={size} tmpfs '{}' && echo mounted && read end", spec.data.display());
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut holder = command.spawn().expect("unshare can be run");
        let mut said = [0; "mounted".len()];
        let output = holder.stdout.as_mut().expect("its output");
        std::io::Read::read_exact(output, &mut said).expect("a tmpfs can be mounted");
        let namespace = format!("--mount=/proc/{}/ns/mnt", holder.id());
        spec.launcher = ["nsenter", &namespace, "--"].map(str::to_owned).to_vec();
        Self { holder, data: spec.data.clone() }
    }

    /// Where its content can be reached from outside.
    ///
    /// # Panics
    /// If the data folder has a relative path.
    #[must_use]
    pub fn folder(&self) -> PathBuf {
        let root = PathBuf::from(format!("/proc/{}/root", self.holder.id()));
        root.join(self.data.strip_prefix("/").expect("an absolute path"))
    }

    /// Takes all the room there is.
    ///
    /// # Panics
    /// When it cannot be written for another reason.
    pub fn fill(&self) {
        let mut ballast = OpenOptions::new().create(true).append(true).open(self.ballast()).expect("a file on it");
        let full = loop {
            if let Err(why) = ballast.write_all(&[0; 512]) {
                break why;
            }
        };
        assert_eq!(full.kind(), ErrorKind::StorageFull, "{full}");
    }

    /// Gives the room back.
    ///
    /// # Panics
    /// When it was not full.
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

/// What stands between an agent and the C library: making something durable takes as long as on a slow disk, and is refused
/// as by a broken one while there is a file that says so. Writing works as ever, so only who looks at what `fsync` says
/// notices.
const SHIM: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int broken(void) {
    const char *mark = getenv("BROKEN_DISK"), *slow = getenv("SLOW_DISK");
    if (slow) usleep(1000 * atoi(slow));
    return mark && access(mark, F_OK) == 0;
}

int fsync(int file) {
    if (broken()) { errno = EIO; return -1; }
    return ((int (*)(int))dlsym(RTLD_NEXT, "fsync"))(file);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int told = ((int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime"))(clock, now);
    const char *wrong = getenv("WRONG_CLOCK");
    if (wrong && clock == CLOCK_REALTIME) now->tv_sec += atol(wrong);
    return told;
}

int fdatasync(int file) {
    if (broken()) { errno = EIO; return -1; }
    return ((int (*)(int))dlsym(RTLD_NEXT, "fdatasync"))(file);
}
"#;

/// A disk under an agent that can be broken: then nothing can be made durable on it any more. It is a library that is put
/// before the C library (`LD_PRELOAD`), built here with the C compiler that Rust links with.
#[derive(Debug)]
pub struct BrokenDisk {
    mark: PathBuf,
}

impl BrokenDisk {
    /// Puts it under the agent that is to be started; it works until it is [broken](Self::break_down).
    ///
    /// # Panics
    /// When there is no C compiler.
    #[must_use]
    pub fn under(spec: &mut Spec) -> Self {
        let mark = spec.data.with_extension("broken");
        put_under(spec, &format!("BROKEN_DISK={}", mark.display()));
        Self { mark }
    }

    /// From now on nothing can be made durable.
    ///
    /// # Panics
    /// When that cannot be noted.
    pub fn break_down(&self) {
        fs::write(&self.mark, "").expect("a file beside the data folder");
    }

    /// It works again.
    ///
    /// # Panics
    /// When it was not broken.
    pub fn mend(&self) {
        fs::remove_file(&self.mark).expect("it was broken");
    }
}

/// Puts a disk under the agent that is to be started which needs so long to make something durable.
///
/// # Panics
/// When there is no C compiler.
pub fn slow_disk(spec: &mut Spec, sync: Duration) {
    put_under(spec, &format!("SLOW_DISK={}", sync.as_millis()));
}

/// Has the agent that is to be started take the time for so many seconds later, or earlier, than it is.
///
/// # Panics
/// When there is no C compiler.
pub fn wrong_clock(spec: &mut Spec, seconds: i64) {
    put_under(spec, &format!("WRONG_CLOCK={seconds}"));
}

/// Builds the shim, and has the agent run with it and this variable.
fn put_under(spec: &mut Spec, variable: &str) {
    let [source, library] = ["c", "so"].map(|ending| spec.data.with_extension(ending));
    fs::write(&source, SHIM).expect("a file beside the data folder");
    build(&source, &library);
    spec.launcher = vec!["env".to_owned(), format!("LD_PRELOAD={}", library.display()), variable.to_owned()];
}

fn build(source: &Path, library: &Path) {
    let mut command = Command::new("cc");
    command.args(["-shared", "-fPIC", "-o"]).args([library, source]).arg("-ldl");
    let built = command.output().expect("a C compiler, `cc`, as Rust needs it too");
    assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
}
