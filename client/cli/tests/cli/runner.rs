//! Runs the binary against mock agents.

use std::process::{Output, Stdio};

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use crate::support::TIMEOUT;

pub fn command(endpoints: &[&str], args: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(args.split_whitespace()).args(["--endpoint", &endpoints.join(",")]);
    command.env_remove("QUORATE_ENDPOINTS").stdin(Stdio::null()).kill_on_drop(true);
    command
}

pub async fn run(endpoints: &[&str], args: &str) -> Output {
    let output = command(endpoints, args).args(["--timeout", "60s"]).output();
    tokio::time::timeout(2 * TIMEOUT, output).await.unwrap().unwrap()
}

/// Runs a command that must succeed, and returns what it printed.
pub async fn stdout(endpoints: &[&str], args: &str) -> String {
    let output = run(endpoints, args).await;
    assert!(output.status.success(), "{args}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

pub async fn json(endpoints: &[&str], args: &str) -> Value {
    serde_json::from_str(&stdout(endpoints, &format!("{args} -o json")).await).unwrap()
}

/// Runs a command, and returns its exit code and its standard error.
pub async fn stderr(endpoints: &[&str], args: &str) -> (i32, String) {
    let output = run(endpoints, args).await;
    (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
}

/// Runs a command that must fail, and returns its exit code and its one line of error.
pub async fn failure(endpoints: &[&str], args: &str) -> (i32, String) {
    let (code, text) = stderr(endpoints, args).await;
    assert_eq!(text.lines().count(), 1, "{text}");
    (code, text.trim_end().to_owned())
}

#[track_caller]
pub fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
}

/// A command that runs until it is interrupted.
pub struct RunningCommand {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl RunningCommand {
    pub fn start(endpoints: &[&str], args: &str) -> Self {
        let mut child = command(endpoints, args).args(["--timeout", "60s"]).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines }
    }

    pub async fn next_line(&mut self) -> String {
        tokio::time::timeout(TIMEOUT, self.lines.next_line()).await.unwrap().unwrap().unwrap()
    }

    pub async fn next_json(&mut self) -> Value {
        serde_json::from_str(&self.next_line().await).unwrap()
    }

    /// Interrupts the command as Ctrl-C does, and returns its exit code.
    pub async fn interrupt(mut self) -> Option<i32> {
        let pid = self.child.id().unwrap().to_string();
        let status = Command::new("kill").args(["-INT", &pid]).status().await.unwrap();
        assert!(status.success());
        tokio::time::timeout(TIMEOUT, self.child.wait()).await.unwrap().unwrap().code()
    }
}
