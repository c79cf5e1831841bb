//! Test handle for one agent: a `quorated` process whose name, data folder and addresses stay the same over restarts.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use quorate::{Client, ClientOptions, Error, TlsOptions, v1};
use rustix::process::Signal;
use tonic::transport::Channel;

use crate::{
    binaries::binaries,
    process::Process,
    views::names_of,
    wait::{MAX_WAIT, wait_for},
};

/// Time that an agent may take to respond on a busy machine.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of log lines that are shown when a test fails.
const LOG_TAIL_LINES: usize = 120;

/// Start parameters of an agent.
#[derive(Debug, Clone, Default)]
pub struct Spec {
    /// Name of the node.
    pub name: String,
    /// Name of the cluster.
    pub cluster: String,
    /// Its data folder.
    pub data: PathBuf,
    /// The file its log goes to.
    pub log: PathBuf,
    /// Address of the API.
    pub api: String,
    /// Address of the HTTP server.
    pub http: String,
    /// Listeners for peers: network and address.
    pub peers: Vec<(String, String)>,
    /// Seed addresses for discovery.
    pub seeds: Vec<String>,
    /// More flags.
    pub flags: Vec<String>,
    /// TLS options for the tests' connections to the API; `None` for plain text.
    pub tls: Option<TlsOptions>,
    /// Wrapper program with its arguments. The agent's command is appended, and the wrapper replaces itself with the
    /// agent.
    pub launcher: Vec<String>,
    /// Path of the agent's program, if that is not the program under test. See [`Spec::install`].
    pub program: Option<PathBuf>,
    /// The network namespace to run in, and where tests reach the API and HTTP from outside.
    pub inside: Option<NamespaceAccess>,
}

/// An agent's place in a network namespace.
#[derive(Debug, Clone)]
pub struct NamespaceAccess {
    /// Name of the namespace.
    pub namespace: String,
    /// Address outside that leads to the API.
    pub api: String,
    /// Address outside that leads to HTTP.
    pub http: String,
}

/// One agent, running or not.
#[derive(Debug)]
pub struct Agent {
    spec: Spec,
    client: Client,
    process: Option<Process>,
}

impl Spec {
    /// Gives the agent a configuration file beside its flags.
    ///
    /// # Panics
    /// When the file cannot be written.
    pub fn configure(&mut self, text: &str) {
        let file = self.data.with_extension("toml");
        fs::write(&file, text).expect("the folder of the cluster can be written");
        self.flags.push(format!("--config={}", file.display()));
    }

    /// Puts a program at the path by which the agent is started, as a package does. A running agent stays as it is.
    ///
    /// # Panics
    /// When the folder of the cluster cannot be written.
    pub fn install(&mut self, program: &Path) {
        let (path, next) = (self.data.with_extension("quorated"), self.data.with_extension("next"));
        std::os::unix::fs::symlink(program, &next).expect("the folder of the cluster can be written");
        fs::rename(next, &path).expect("the link can be renamed");
        self.program = Some(path);
    }

    /// Returns the client options for these endpoints of agents with this spec.
    pub(crate) fn client_options(&self, endpoints: impl IntoIterator<Item = String>) -> ClientOptions {
        let options = ClientOptions::new(endpoints);
        match &self.tls {
            Some(tls) => options.tls(tls.clone()),
            None => options,
        }
    }

    fn command(&self) -> Command {
        let program = self.program.as_ref().unwrap_or(&binaries().quorated);
        let mut command = match &self.inside {
            Some(inside) => in_namespace(&inside.namespace, program),
            None => launcher_command(&self.launcher, program),
        };
        if self.inside.is_some() {
            // These tests are about networks. Variables, unlike flags, do not stop an agent of the previous release.
            command.envs([("QUORATE_PEER_INSECURE_PLAIN_TEXT", "on"), ("QUORATE_UNSAFE_FORM_AT_START", "on")]);
        }
        command.args(["run", "--die-with-parent", &std::process::id().to_string()]);
        command.args(["--cluster", &self.cluster, "--node-name", &self.name]).arg("--data-dir").arg(&self.data);
        command.args(["--api-listen", &self.api, "--http-listen", &self.http]);
        for (network, address) in &self.peers {
            command.arg("--peer-listen").arg(format!("{network}={address}"));
        }
        for seed in &self.seeds {
            command.args(["--seed", seed]);
        }
        command.args(&self.flags);
        command
    }
}

impl Agent {
    /// Starts an agent.
    #[must_use]
    pub fn start(spec: Spec) -> Self {
        let mut agent = Self::not_started(spec);
        agent.restart();
        agent
    }

    /// Creates an agent that [`restart`](Self::restart) starts later.
    pub(crate) fn not_started(spec: Spec) -> Self {
        let api = spec.inside.as_ref().map_or(&spec.api, |inside| &inside.api);
        let options = spec.client_options([api.clone()]).rounds(1);
        let client =
            Client::new(options.connect_timeout(CLIENT_TIMEOUT).call_timeout(CLIENT_TIMEOUT)).expect("an endpoint");
        Self { spec, client, process: None }
    }

    /// Starts the agent, again on the same data folder and addresses.
    ///
    /// # Panics
    /// When the agent still runs.
    pub fn restart(&mut self) {
        assert!(self.process.is_none(), "{} still runs", self.spec.name);
        self.process = Some(Process::start(&mut self.spec.command(), &self.spec.log));
    }

    /// Kills the agent, and restarts it with an empty data folder, isolated from its peers. Waits for its own view.
    ///
    /// # Panics
    /// When the folder cannot be removed.
    pub async fn restart_alone_with_new_disk(&mut self) {
        self.sigkill();
        fs::remove_dir_all(&self.spec.data).expect("the data folder can be removed");
        self.spec.seeds.clear();
        self.spec.peers.iter_mut().for_each(|(_, address)| *address = crate::free_address("127.0.0.1"));
        self.restart();
        wait_for(format!("a view at {}", self.name()), MAX_WAIT, async || self.view().await).await;
    }

    /// Adds a seed, which takes effect at the next start.
    pub fn add_seed(&mut self, seed: &str) {
        self.spec.seeds.push(seed.to_owned());
    }

    /// Returns the parameters of the next start, for changes.
    #[must_use]
    pub fn spec_mut(&mut self) -> &mut Spec {
        &mut self.spec
    }

    /// Returns the start parameters.
    #[must_use]
    pub fn spec(&self) -> &Spec {
        &self.spec
    }

    /// Name of the node.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// Returns the address at which tests reach the API.
    #[must_use]
    pub fn api(&self) -> &str {
        self.spec.inside.as_ref().map_or(&self.spec.api, |inside| &inside.api)
    }

    /// The endpoint of its Unix socket.
    #[must_use]
    pub fn socket(&self) -> String {
        format!("unix:{}/api.sock", self.spec.data.display())
    }

    /// Returns the address at which tests reach metrics and health.
    #[must_use]
    pub fn http(&self) -> &str {
        self.spec.inside.as_ref().map_or(&self.spec.http, |inside| &inside.http)
    }

    /// A client of this agent alone.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// A new connection to its API in plain text, for generated stubs.
    ///
    /// # Panics
    /// When the API's address is invalid.
    #[must_use]
    pub fn channel(&self) -> Channel {
        Channel::from_shared(format!("http://{}", self.api())).expect("an address").connect_lazy()
    }

    /// Returns the agent's view and the state of that view.
    ///
    /// # Errors
    /// When the agent does not respond, or has no view.
    pub async fn view(&self) -> Result<v1::GetViewResponse, Error> {
        self.client.view().await
    }

    /// Waits until `condition` is true of the agent's view.
    pub async fn wait_for_view(&self, description: &str, condition: impl Fn(&v1::View) -> bool) {
        wait_for(description, MAX_WAIT, async || match self.view().await.map(|response| response.view) {
            Ok(Some(view)) if condition(&view) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    }

    /// Waits until the agent is in a view of exactly these members, given in sorted order.
    pub async fn wait_for_members(&self, members: &[&str]) {
        self.wait_for_view(&format!("a view of {members:?}"), |view| names_of(view) == members).await;
    }

    /// Whether the process was started and not waited for.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Its process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.running().pid()
    }

    /// Kills the agent as a crash would, and waits until it is gone.
    pub fn sigkill(&mut self) {
        self.running().signal(Signal::KILL);
        // Dropping the process waits for its end.
        self.process = None;
    }

    /// Freezes the agent.
    pub fn sigstop(&self) {
        self.running().signal(Signal::STOP);
    }

    /// Resumes the frozen agent.
    pub fn sigcont(&self) {
        self.running().signal(Signal::CONT);
    }

    /// Asks the agent to leave the cluster and to end.
    pub fn sigterm(&self) {
        self.running().signal(Signal::TERM);
    }

    /// Waits until the agent has ended by itself.
    pub async fn exit(&mut self) -> ExitStatus {
        let process = self.process.as_mut().expect("it was started");
        let status = process.exit(&self.spec.name).await;
        self.process = None;
        status
    }

    /// Sends SIGTERM, and waits until the agent has ended.
    pub async fn terminate(&mut self) -> ExitStatus {
        self.sigterm();
        self.exit().await
    }

    /// Returns the agent's log so far, over all its starts.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(&self.spec.log).unwrap_or_default()
    }

    /// Waits until a line of its log has all these words, and returns it.
    pub async fn wait_for_log(&self, fragments: &[&str]) -> String {
        let description = format!("a line with {fragments:?} in the log of {}", self.spec.name);
        let find_line = async || {
            let log = self.log();
            let line = log.lines().find(|line| fragments.iter().all(|fragment| line.contains(fragment)));
            line.map(str::to_owned).ok_or("no such line")
        };
        wait_for(description, MAX_WAIT, find_line).await
    }

    fn running(&self) -> &Process {
        self.process.as_ref().unwrap_or_else(|| panic!("{} does not run", self.spec.name))
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<_> = log.lines().collect();
            println!("---- {}: last lines of its log", self.spec.name);
            lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].iter().for_each(|line| println!("{line}"));
        }
    }
}

/// Returns the command for a program, wrapped in the launcher if there is one.
fn launcher_command(launcher: &[String], program: &Path) -> Command {
    let Some((first, rest)) = launcher.split_first() else { return Command::new(program) };
    let mut command = Command::new(first);
    command.args(rest).arg(program);
    command
}

/// Returns the command for a program in a network namespace. `ip` replaces itself with the program, so the process id
/// is the program's.
pub(crate) fn in_namespace(namespace: &str, program: &Path) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", namespace]).arg(program);
    command
}
