//! A watchdog device of Linux. Opening arms it, any write feeds it, and `V` before closing disarms it.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use super::Properties;

/// The flag `WDIOF_MAGICCLOSE`. A driver without it stops when its feeder is killed.
const MAGIC_CLOSE: u32 = 0x100;

/// An armed device.
pub(super) struct Device {
    file: File,
    /// Its folder in sysfs.
    attributes: PathBuf,
    pub properties: Properties,
}

impl Device {
    /// Arms a device. Sysfs must know it, so that a wrong path never leads to a write into another file.
    pub fn open(path: &Path) -> io::Result<Self> {
        let path = path.canonicalize()?;
        let name = path.file_name().filter(|name| *name != "watchdog").unwrap_or("watchdog0".as_ref());
        let attributes = Path::new("/sys/class/watchdog").join(name);
        let read = |name: &str| attribute(&attributes, name);
        let timeout = read("timeout").parse().ok().filter(|seconds| *seconds > 0 && !path.is_file());
        let unknown = || io::Error::other(format!("it is no watchdog with a timeout in {}", attributes.display()));
        let timeout = Duration::from_secs(timeout.ok_or_else(unknown)?);
        if u32::from_str_radix(read("options").trim_start_matches("0x"), 16).is_ok_and(|flags| flags & MAGIC_CLOSE == 0)
            && read("nowayout") != "1"
        {
            return Err(io::Error::other("its driver stops when the feeder is killed: load it with nowayout=1"));
        }
        let is_virtual = Path::new("/sys/hypervisor/type").exists()
            || attribute(Path::new("/proc"), "cpuinfo").contains(" hypervisor");
        let properties = Properties { timeout, is_weak: is_virtual || read("identity") == "Software Watchdog" };
        Ok(Self { file: File::options().write(true).open(path)?, attributes, properties })
    }

    pub fn feed(&mut self) -> io::Result<()> {
        self.file.write_all(b"\0")
    }

    /// Prepares the device for closing. Returns false if closing would reset the machine.
    pub fn disarm(&mut self) -> bool {
        attribute(&self.attributes, "nowayout") != "1" && self.file.write_all(b"V").is_ok()
    }
}

fn attribute(folder: &Path, name: &str) -> String {
    fs::read_to_string(folder.join(name)).unwrap_or_default().trim().to_owned()
}
