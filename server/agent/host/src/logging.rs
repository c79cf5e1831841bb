//! Logging to stderr, as text lines or JSON. Logging never waits for the reader of stderr.

mod queue;
mod throttle;

use std::{
    io::{self, IsTerminal, Write},
    sync::{LazyLock, OnceLock},
    time::Duration,
};

use prometheus_client::metrics::counter::Counter;
use quorate_agent_config::{LogConfig, LogFormat, filter};
use tracing_subscriber::{
    filter::{LevelFilter, Targets},
    fmt,
    layer::SubscriberExt,
    util::SubscriberInitExt,
};

use self::queue::Queue;
pub use self::throttle::Throttle;

/// Timeout for writing the last lines when the process ends.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// The number of lines that were dropped because stderr did not take them.
pub static DROPPED_LINES: LazyLock<Counter> = LazyLock::new(Counter::default);
static QUEUE: OnceLock<Queue> = OnceLock::new();

/// Sends the log of this process to stderr; colours only on a terminal, and not with `NO_COLOR`. A second call does
/// nothing.
///
/// # Errors
/// When no thread can be started.
pub fn init(config: &LogConfig) -> io::Result<()> {
    let queue = Queue::start(io::stderr(), DROPPED_LINES.clone())?;
    let queue = QUEUE.get_or_init(|| queue);
    let filter = filter(&config.level).unwrap_or_else(|_| Targets::new().with_default(LevelFilter::INFO));
    let (registry, layer) = (tracing_subscriber::registry().with(filter), fmt::layer().with_writer(move || queue));
    let result = match config.format {
        LogFormat::Json => registry.with(layer.json().flatten_event(true)).try_init(),
        LogFormat::Text => {
            let colour =
                io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
            registry.with(layer.with_ansi(colour).with_target(false)).try_init()
        }
    };
    // Only a test process that runs several agents comes here twice; the first log serves all of them.
    drop(result);
    Ok(())
}

/// Writes a line to stderr, after the queued log lines.
pub fn print(line: &str) {
    match QUEUE.get() {
        Some(mut queue) => drop(queue.write_all(format!("{line}\n").as_bytes())),
        None => drop(writeln!(io::stderr(), "{line}")),
    }
}

/// Waits for a moment until the log is written. Call it before the process ends or replaces its program.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.wait_until_empty(FLUSH_TIMEOUT);
    }
}
