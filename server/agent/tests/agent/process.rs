//! Tests of the `quorated` executable: three processes on free ports of this machine.

use std::{
    fs,
    net::TcpListener,
    path::Path,
    process::{Child, Command, ExitStatus, Stdio},
    time::Duration,
};

use quorate_proto::v1::{
    self, GetViewRequest, View, ViewState, membership_service_client::MembershipServiceClient,
    recovery_service_client::RecoveryServiceClient, service::Kind,
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, timeout};

const TIMEOUT: Duration = Duration::from_secs(60);
const PROGRAM: &str = env!("CARGO_BIN_EXE_quorated");

/// A running `quorated`; killed when the test ends.
struct Node {
    process: Child,
    api: String,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn free_address() -> String {
    crate::ports::free_address("127.0.0.1")
}

/// Writes the configuration of a node, and returns the command that starts it.
fn agent_command(program: &Path, dir: &Path, name: &str, api: &str, peer: &str, seeds: &[String]) -> Command {
    let config = format!(
        "cluster = 'test'\nnode_name = '{name}'\ndata_dir = '{}'\n[api]\nlisten = '{api}'\n[http]\nlisten = 'off'\n\
         [[network]]\nname = 'default'\nlisten = '{peer}'\n[discovery]\nseeds = {seeds:?}\n\
         [quorum]\nbootstrap_expect = {}\n",
        dir.join(name).display(),
        u8::from(seeds.is_empty()),
    );
    let file = dir.join(format!("{name}.toml"));
    fs::write(&file, config).unwrap();
    let mut command = Command::new(program);
    command.arg("--config").arg(file);
    command
}

fn start(program: &Path, dir: &Path, name: &str, peer: &str, seeds: &[String]) -> Node {
    let api = free_address();
    let process = agent_command(program, dir, name, &api, peer, seeds).stdout(Stdio::null()).spawn().unwrap();
    Node { process, api: format!("http://{api}") }
}

fn start_three(dir: &Path) -> Vec<Node> {
    let peers: Vec<_> = (0..3).map(|_| free_address()).collect();
    peers.iter().zip(1..).map(|(peer, n)| start(Path::new(PROGRAM), dir, &format!("n{n}"), peer, &peers)).collect()
}

impl Node {
    /// Polls until there is a stable view with this number of members.
    async fn view_of(&self, members: usize) -> View {
        let polling = async {
            loop {
                if let Ok(mut client) = MembershipServiceClient::connect(self.api.clone()).await
                    && let Ok(response) = client.get_view(GetViewRequest {}).await
                    && response.get_ref().state() == ViewState::Stable
                    && let Some(view) = response.into_inner().view.filter(|view| view.members.len() == members)
                {
                    return view;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(TIMEOUT, polling).await.unwrap_or_else(|_| panic!("no stable view of {members}"))
    }

    fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(i32::try_from(self.process.id()).unwrap()).unwrap();
        kill_process(pid, signal).unwrap();
    }

    async fn exit(&mut self) -> ExitStatus {
        let exited = async {
            loop {
                if let Some(status) = self.process.try_wait().unwrap() {
                    return status;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(TIMEOUT, exited).await.expect("the process ends")
    }
}

#[tokio::test]
async fn view_changes_after_sigkill_and_sigterm() {
    let dir = tempfile::tempdir().unwrap();
    let mut nodes = start_three(dir.path());
    for node in &nodes {
        node.view_of(3).await;
    }
    let kill_time = Instant::now();
    nodes[2].signal(Signal::KILL);
    let view = nodes[0].view_of(2).await;
    println!("a new stable view {:?} after SIGKILL", kill_time.elapsed());
    assert_eq!(nodes[1].view_of(2).await.id, view.id);
    let transition = view.transition.unwrap();
    assert!(transition.summary.starts_with("n3 was lost"), "{}", transition.summary);

    nodes[1].signal(Signal::TERM);
    assert!(nodes[1].exit().await.success());
    let transition = nodes[0].view_of(1).await.transition.unwrap();
    assert!(transition.summary.starts_with("n2 left"), "{}", transition.summary);
    nodes[0].signal(Signal::INT);
    assert!(nodes[0].exit().await.success());
}

/// A package upgrade replaces the file of a program that runs.
#[tokio::test]
async fn services_start_after_the_file_of_the_program_was_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let (program, marker) = (dir.path().join("quorated"), dir.path().join("ran"));
    fs::hard_link(PROGRAM, &program).or_else(|_| fs::copy(PROGRAM, &program).map(drop)).unwrap();
    let node = start(&program, dir.path(), "n1", &free_address(), &[]);
    node.view_of(1).await;
    let newer = dir.path().join("newer");
    fs::write(&newer, "this is no program").unwrap();
    fs::rename(&newer, &program).unwrap();

    let command = vec!["touch".to_owned(), marker.display().to_string()];
    let kind = Some(Kind::Task(v1::Program { command, ..<_>::default() }));
    let services = vec![v1::Service { name: "touch".to_owned(), kind, ..<_>::default() }];
    let request = v1::ApplyServicesRequest { services, ..<_>::default() };
    let started = async {
        let mut client = RecoveryServiceClient::connect(node.api.clone()).await.unwrap();
        // Until the node has quorum.
        while client.apply_services(request.clone()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        while !marker.exists() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, started).await.expect("the service is started");
}

#[tokio::test]
async fn port_in_use_error_names_config_key() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let peer = taken.local_addr().unwrap().to_string();
    let output = agent_command(Path::new(PROGRAM), dir.path(), "n1", &free_address(), &peer, &[]).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(4), "{stderr}");
    assert!(stderr.contains("network.listen") && stderr.contains(&peer), "{stderr}");
}

#[test]
fn commands_outlast_the_reader_of_their_output_and_report_a_full_disk() {
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &str, output: Stdio, errors: Stdio| {
        let mut command = Command::new(PROGRAM);
        command.args(arguments.split(' ')).current_dir(&dir).stdout(output).stderr(errors).status().unwrap().code()
    };
    let closed = || Stdio::from(std::io::pipe().unwrap().1);
    for (arguments, code) in [
        ("init --name n1 --file a.toml 127.0.0.1", 0),
        ("config check a.toml", 0),
        ("config show a.toml", 0),
        ("config check missing.toml", 2),
    ] {
        assert_eq!(run(arguments, closed(), closed()), Some(code), "{arguments}");
    }
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    assert_eq!(run("init --name n1 --print 127.0.0.1", full.into(), Stdio::null()), Some(1));
}
