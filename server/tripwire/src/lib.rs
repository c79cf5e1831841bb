//! What the kernel does for a process that can no longer act, because it was killed or stopped.

mod alarm;
mod tripwire;

pub use alarm::Alarm;
pub use tripwire::Tripwire;
