//! Runs the command line client `quorate` in tests.

use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt, BufReader, Lines},
    process::{Child, ChildStdout, Command},
    time::timeout,
};

use crate::{
    binaries::binaries,
    wait::{MAX_WAIT, wait_for},
};

/// `quorate` with its endpoints.
#[derive(Debug, Clone)]
pub struct Cli {
    endpoints: Vec<String>,
    program: Option<PathBuf>,
}

/// Output and exit code of a command.
#[derive(Debug)]
pub struct Output {
    /// Its exit code.
    pub code: i32,
    /// Its standard output.
    pub stdout: String,
    /// Its standard error.
    pub stderr: String,
}

impl Output {
    /// Checks the exit code, and that standard error contains `text`.
    #[track_caller]
    pub fn assert_exit(&self, code: i32, text: &str) {
        assert!(self.code == code && self.stderr.contains(text), "{self:?}");
    }
}

impl Cli {
    /// Creates a runner with these endpoints.
    pub fn new(endpoints: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { endpoints: endpoints.into_iter().map(Into::into).collect(), program: None }
    }

    /// Uses another `quorate` program than the one under test.
    #[must_use]
    pub fn program(self, program: PathBuf) -> Self {
        Self { program: Some(program), ..self }
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(self.program.as_ref().unwrap_or(&binaries().quorate));
        command.args(args).env("QUORATE_ENDPOINTS", self.endpoints.join(",")).env("NO_COLOR", "1");
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        command
    }

    /// Runs a command to its end.
    pub async fn run(&self, args: &[&str]) -> Output {
        finish(&mut self.command(args)).await
    }

    /// Runs a command that must succeed, and returns what it printed.
    pub async fn stdout(&self, args: &[&str]) -> String {
        let output = self.run(args).await;
        assert_eq!(output.code, 0, "quorate {args:?}: {}", output.stderr);
        output.stdout
    }

    /// Runs a command that must succeed with `-o json`, and returns the one document it printed.
    pub async fn json(&self, args: &[&str]) -> Value {
        let text = self.stdout(&[args, &["-o", "json"]].concat()).await;
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("quorate {args:?}: {error} in:\n{text}"))
    }

    /// Runs a command that must succeed with `-o json`, and returns the documents it printed, one a line.
    pub async fn json_lines(&self, args: &[&str]) -> Vec<Value> {
        let text = self.stdout(&[args, &["-o", "json"]].concat()).await;
        let read = |line: &str| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error} in {line}"));
        text.lines().map(read).collect()
    }

    /// Repeats a command until it succeeds. Returns what it printed.
    pub async fn wait_for_success(&self, args: &[&str]) -> String {
        self.repeat(args, "succeed", |output| output.code == 0).await
    }

    /// Waits until `status --check` finds no problem. Returns what it printed.
    pub async fn wait_until_healthy(&self) -> String {
        self.wait_for_success(&["status", "--check"]).await
    }

    /// Repeats a command until it prints this text, with any exit code. Returns what it printed.
    pub async fn wait_for_output(&self, args: &[&str], expected: &str) -> String {
        self.repeat(args, &format!("say {expected:?}"), |output| output.stdout.contains(expected)).await
    }

    /// Like `wait_for_output`, but every run must succeed.
    pub async fn wait_for_successful_output(&self, args: &[&str], expected: &str) -> String {
        let is_done = |output: &Output| {
            output.assert_exit(0, "");
            output.stdout.contains(expected)
        };
        self.repeat(args, &format!("say {expected:?}"), is_done).await
    }

    async fn repeat(&self, args: &[&str], goal: &str, is_done: impl Fn(&Output) -> bool) -> String {
        wait_for(format!("{args:?} to {goal}"), MAX_WAIT, async || {
            let output = self.run(args).await;
            if is_done(&output) { Ok(output.stdout) } else { Err(format!("{output:?}")) }
        })
        .await
    }

    /// Starts a command. The process is killed when the caller drops the returned child.
    #[must_use]
    pub fn start(&self, args: &[&str]) -> Child {
        self.command(args).spawn().expect("quorate can be run")
    }

    /// Starts a command that goes on until it is interrupted, with `-o json`.
    #[must_use]
    pub fn follow(&self, args: &[&str]) -> RunningCommand {
        let mut child = self.start(&[args, &["-o", "json"]].concat());
        let lines = BufReader::new(child.stdout.take().expect("its output")).lines();
        RunningCommand { child, lines }
    }
}

/// Runs a command of `quorated` that ends by itself.
pub async fn quorated(args: &[&str]) -> Output {
    finish(Command::new(&binaries().quorated).args(args).stdin(Stdio::null()).kill_on_drop(true)).await
}

async fn finish(command: &mut Command) -> Output {
    let output = timeout(MAX_WAIT, command.output()).await;
    let command = command.as_std();
    let output = output.unwrap_or_else(|_| panic!("{command:?} does not end")).expect("the program can be run");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("UTF-8");
    let code = output.status.code().unwrap_or_else(|| panic!("{command:?} was killed"));
    Output { code, stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// A long-running command.
#[derive(Debug)]
pub struct RunningCommand {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl RunningCommand {
    /// The next line, as JSON.
    pub async fn next(&mut self) -> Value {
        let line = timeout(MAX_WAIT, self.lines.next_line()).await.expect("a line in time");
        let line = line.expect("UTF-8").expect("the command goes on");
        serde_json::from_str(&line).unwrap_or_else(|error| panic!("{error} in {line}"))
    }

    fn signal(&self, signal: Signal) {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        kill_process(pid.expect("it runs"), signal).expect("it can be signalled");
    }

    /// Suspends the process for good.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Interrupts the command as Ctrl-C does, and returns its exit code.
    pub async fn interrupt(mut self) -> Option<i32> {
        self.signal(Signal::INT);
        timeout(MAX_WAIT, self.child.wait()).await.expect("it ends").expect("it can be waited for").code()
    }
}
