//! systemd units as services: the commands that a runner executes to start, watch, stop and kill a unit.
//!
//! ```text
//!   runner  --start, watch, stop, kill-->  a process that runs main()  --system bus-->  systemd  -->  the unit
//!                                                                      --cgroup.kill, where the bus does not help-->
//! ```
//!
//! Each command is its own process, which a runner can kill when the bus hangs. Only systemd's state of the unit
//! counts: the unit is ready when it is active, and has failed as soon as it has any other state.
//!
//! This crate knows nothing of runners and clusters. It is stateless, and queries systemd each time.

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

/// Runs the command that the arguments name, as [`Verb::arguments`] builds them. Calls `on_begin` before a unit is
/// started, and starts nothing if that fails. `check` verifies the stops of mounts.
///
/// # Errors
/// [`Failure`], with a message for users.
pub fn main(
    arguments: impl Iterator<Item = String>,
    on_begin: impl FnOnce() -> io::Result<()>,
    check: Option<impl MountCheck>,
) -> Result<(), Failure> {
    let (verb, unit) = verb::parse(&arguments.collect::<Vec<_>>()).ok_or(Failure::Usage)?;
    let runtime = Builder::new_current_thread().enable_all().build().map_err(Failure::Runtime)?;
    let has_fencing = env::var_os(FENCING_FILE).is_some_and(|file| Path::new(&file).exists());
    let action = async {
        match verb {
            Verb::Start | Verb::Acquire => action::start(&unit, verb == Verb::Acquire, on_begin).await,
            Verb::Watch(hold) => action::watch(&unit, hold).await,
            Verb::Probe | Verb::StrictProbe => action::probe(&unit, verb == Verb::StrictProbe).await,
            Verb::Stop if !has_fencing => stop::stop(&systemd::Systemd::connect().await?, &unit).await,
            Verb::Kill if !has_fencing => stop::kill(&unit).await,
            Verb::Stop | Verb::Release => stop::release(&unit).await,
            Verb::Kill | Verb::ReleaseOrKill => stop::release_or_kill(&unit).await,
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
