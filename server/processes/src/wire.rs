//! The protocol between agent and runner: each message is one line of JSON, of bounded length.

use std::{
    io::{self, BufRead, Read as _},
    time::Duration,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{event::Event, moment::RightToRun, signal::SignalName, snapshot::Snapshot};

/// The protocol version.
pub(crate) const VERSION: u32 = 4;
/// The first version whose monitor and stop commands can change.
pub(crate) const COMMANDS_VERSION: u32 = 4;
/// The first version that waits for dependents.
pub(crate) const DEPENDENTS_VERSION: u32 = 3;
/// The first version that supports maintenance.
pub(crate) const MAINTENANCE_VERSION: u32 = 2;
/// Maximum size of a launch request, in bytes.
pub(crate) const MAX_LAUNCH_BYTES: usize = 1024 * 1024;
/// Maximum size of any other line, in bytes.
pub(crate) const MAX_LINE_BYTES: usize = 32 * 1024;

/// A message from the agent to the runner.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Order {
    /// Replaces the right to run.
    Renew(RightToRun),
    /// Stops the instance, within this timeout or that of its program.
    Stop {
        timeout: Option<Duration>,
    },
    Freeze,
    Thaw,
    Signal(SignalName),
    /// Turns maintenance on or off. In maintenance the instance runs without monitoring, regardless of its right and of
    /// the agent.
    Keep(bool),
    /// The names of neighbouring folders whose instances end first when the agent is gone.
    Dependents(Vec<String>),
    /// Replaces the monitor command and its times.
    Monitor {
        command: Vec<String>,
        interval: Duration,
        timeout: Option<Duration>,
    },
    /// Raises the stop timeout. If it rises, also replaces the stop and kill commands.
    ExtendStop {
        timeout: Duration,
        command: Option<Vec<String>>,
    },
    /// The last order: the runner exits as soon as no process is left.
    Bye,
}

/// A message from the runner to the agent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Report {
    /// The first message on each connection.
    Hello(Box<Snapshot>),
    Event(Event),
}

/// Encodes a message as one line, including the newline.
pub(crate) fn encode<T: Serialize>(message: &T) -> io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    Ok(line)
}

pub(crate) fn decode<T: DeserializeOwned>(line: &[u8]) -> io::Result<T> {
    Ok(serde_json::from_slice(line)?)
}

/// Reads the next line. Returns `None` at the end of the stream.
pub(crate) fn read_line(reader: &mut impl BufRead, limit: usize) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    reader.take(limit as u64).read_until(b'\n', &mut line)?;
    match line.last() {
        None => Ok(None),
        Some(b'\n') => Ok(Some(line)),
        Some(_) if line.len() == limit => Err(io::Error::new(io::ErrorKind::InvalidData, "a line is too long")),
        Some(_) => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unterminated_or_long_line_is_an_error() {
        let mut reader = &b"{}\n12\n3"[..];
        assert_eq!(read_line(&mut reader, 9).unwrap().as_deref(), Some(&b"{}\n"[..]));
        assert_eq!(read_line(&mut reader, 9).unwrap().as_deref(), Some(&b"12\n"[..]));
        assert_eq!(read_line(&mut reader, 9).unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
        assert!(read_line(&mut reader, 9).unwrap().is_none());
        assert_eq!(read_line(&mut &b"123456789\n"[..], 9).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn messages_round_trip() {
        let order = Order::Stop { timeout: Some(Duration::from_millis(1500)) };
        assert_eq!(decode::<Order>(&encode(&order).unwrap()).unwrap(), order);
        let report = Report::Event(Event::Stuck { pid: 7 });
        assert_eq!(decode::<Report>(&encode(&report).unwrap()).unwrap(), report);
        assert!(decode::<Order>(b"\"Unknown\"").is_err());
    }
}
