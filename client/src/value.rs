//! Client methods for durable values.

mod change;
mod lease;
mod options;
mod read;

use std::time::Duration;

pub use self::change::new_period;
pub use self::options::{ReadOptions, ValueRange};

/// Maximum duration that the schema can express.
const MAX_DURATION: Duration = Duration::from_secs(315_576_000_000);

fn to_wire(duration: Duration) -> prost_types::Duration {
    duration.min(MAX_DURATION).try_into().unwrap_or_default()
}
