//! The feeder of a watchdog: a process that outlives the agent, and stops feeding while an instance outlasts its deadline (F7).
//!
//! ```text
//!   agent --Request, each heartbeat--> watchdog.sock --> feeder --a byte--> /dev/watchdog
//!                                                          \--reads--> the folders of overdue instances
//! ```

mod device;
mod feeder;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::UnixStream,
    process::Command,
    time::sleep,
};

pub use self::feeder::main;
use crate::{moment::Moment, wire};

/// Name of the feeder's socket, in the folder that has the folders of the instances.
const SOCKET: &str = "watchdog.sock";

/// The state that the agent wants.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Request {
    /// The device to arm.
    pub device: PathBuf,
    /// The names of folders, each with the moment by which its instance must have ended.
    pub deadlines: BTreeMap<String, Moment>,
}

/// The properties of an armed device.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Properties {
    /// Time without a write after which it resets the machine.
    pub timeout: Duration,
    /// Whether it can hang with its machine.
    pub is_weak: bool,
}

/// A connection to the feeder. Without one, the feeder disarms the device as soon as all its instances have ended.
#[derive(Debug)]
pub struct Feeder(BufReader<UnixStream>);

impl Feeder {
    /// Connects to the feeder of a folder. Starts `program word` first if there is none; that program must call [`main`].
    ///
    /// # Errors
    /// The feeder cannot be started, or has ended.
    pub async fn connect(root: &Path, program: &str, subcommand: &str) -> io::Result<Self> {
        let connect = async || UnixStream::connect(root.join(SOCKET)).await.map(|stream| Self(BufReader::new(stream)));
        if let Ok(feeder) = connect().await {
            return Ok(feeder);
        }
        std::fs::create_dir_all(root)?;
        let mut command = Command::new(program);
        command.arg(subcommand).current_dir(root).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = command.spawn()?;
        let exit = tokio::spawn(async move { child.wait().await });
        loop {
            match connect().await {
                Err(_) if !exit.is_finished() => sleep(Duration::from_millis(20)).await,
                result => return result,
            }
        }
    }

    /// Sends a request. Returns when the feeder follows it, or with the reason why the device is not armed.
    ///
    /// # Errors
    /// The connection is lost.
    pub async fn update(&mut self, request: &Request) -> io::Result<Result<Properties, String>> {
        self.0.write_all(&wire::encode(request)?).await?;
        let mut line = Vec::new();
        self.0.read_until(b'\n', &mut line).await?;
        wire::decode(&line)
    }
}
