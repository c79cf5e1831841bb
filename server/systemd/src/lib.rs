//! Units of systemd as services: what a runner runs to start, watch, stop and kill one.
//!
//! ```text
//!   runner  --start, watch, stop, kill-->  a process that runs main()  --system bus-->  systemd  -->  the unit
//!                                                                      --cgroup.kill, where the bus does not help-->
//! ```
//!
//! Each is a process of its own, which a runner can kill when the bus hangs. systemd's own idea of a unit is all that counts:
//! it is ready when it is active, and has failed as soon as it is anything else.
//!
//! This crate knows nothing of runners and clusters. It keeps nothing: whatever it needs, it asks of systemd each time.

mod action;
mod cgroup;
mod failure;
mod mounts;
mod name;
mod state;
mod stop;
mod systemd;
mod verb;

use std::{env, io, path::Path};

pub use failure::Failure;
pub use mounts::{MountCheck, mounts, order_mount_before_agent};
pub use name::check_name;
pub use state::Mount;
use tokio::runtime::Builder;
pub use verb::Verb;

/// Exit code for a failure that [`Failure::is_temporary`]: `EX_TEMPFAIL` of sysexits.h.
pub const TEMPORARY_FAILURE: u8 = 75;

/// The environment variable that names a file. While that exists, a stop is judged as for a service with fencing.
pub const FENCING_FILE: &str = "QUORATE_FENCING_FILE";

/// Does what the arguments say, which are those of [`Verb::arguments`]. `begun` is called before a unit is started: when it fails,
/// nothing is. `check` judges the stops of mounts.
///
/// # Errors
/// [`Failure`], in words for people.
pub fn main(
    arguments: impl Iterator<Item = String>,
    begun: impl FnOnce() -> io::Result<()>,
    check: Option<impl MountCheck>,
) -> Result<(), Failure> {
    let (verb, unit) = verb::parse(&arguments.collect::<Vec<_>>()).ok_or(Failure::Usage)?;
    let runtime = Builder::new_current_thread().enable_all().build().map_err(Failure::Runtime)?;
    let has_fencing = env::var_os(FENCING_FILE).is_some_and(|file| Path::new(&file).exists());
    let action = async {
        match verb {
            Verb::Start | Verb::Acquire => action::start(&unit, verb == Verb::Acquire, begun).await,
            Verb::Watch(hold) => action::watch(&unit, hold).await,
            Verb::Probe | Verb::StrictProbe => action::probe(&unit, verb == Verb::StrictProbe).await,
            Verb::Stop if has_fencing => stop::release(&unit).await,
            Verb::Kill if has_fencing => stop::release_or_kill(&unit).await,
            Verb::Stop => stop::stop(&systemd::Systemd::connect().await?, &unit).await,
            Verb::Kill => stop::kill(&unit).await,
            Verb::Release => stop::release(&unit).await,
            Verb::ReleaseOrKill => stop::release_or_kill(&unit).await,
        }
    };
    runtime.block_on(async {
        match (verb, &check) {
            (Verb::Start | Verb::Acquire, Some(check)) => {
                action.await?;
                mounts::record(&unit, check).await;
                Ok(())
            }
            (Verb::Stop | Verb::Release | Verb::Kill | Verb::ReleaseOrKill, Some(check)) => {
                // A kill must not wait for a bus that hangs.
                if matches!(verb, Verb::Stop | Verb::Release) {
                    mounts::record(&unit, check).await;
                }
                action.await?;
                mounts::check_unmounted(&unit, check).await
            }
            _ => action.await,
        }
    })
}
