//! Helpers of the access tests: clusters with rules, and clients of their accounts.

use std::{fmt::Debug, fs, os::unix::fs::PermissionsExt, time::Duration};

use futures_util::StreamExt;
use quorate::{Client, ClientOptions, Error, Reason, Session, SessionOptions, Watch, v1};
use quorate_tests::{Agent, Cli, Cluster, MAX_WAIT, Plan, services::LONG_TIMEOUTS};
use tokio::time::timeout;

pub const RULES: &str = r#"
accounts.admin.may = ["root"]
accounts.alice.may = ["see", "use"]
accounts.bob.may = ["see", "use"]
spaces.secret.owner = "alice"
"#;

/// Returns a rule that gives the user of the tests an account without rights. On a socket it still has all.
pub fn powerless_user() -> String {
    format!("accounts.user.shows = ['os:{}']\n", rustix::process::geteuid().as_raw())
}

/// A cluster with quorum, whose folders other users can pass through.
pub async fn form(mut plan: Plan) -> Cluster {
    fs::set_permissions(plan.specs()[0].data.parent().unwrap(), fs::Permissions::from_mode(0o711)).unwrap();
    plan.flags(&LONG_TIMEOUTS).start_with_quorum().await
}

/// Starts a cluster of `size` agents that enforces these rules. Only `n1` to `n3` vote.
pub async fn enforced_cluster(size: usize, rules: &str) -> Cluster {
    let mut plan = Plan::new(size).flags(&[&format!("--bootstrap-expect={}", size.min(3))]);
    plan.specs().iter_mut().skip(3).for_each(|spec| spec.flags.push("--vote=never".into()));
    let cluster = form(plan).await;
    apply(cluster.agent("n1"), rules).await;
    cluster
}

pub async fn enforce(root: &Client) {
    root.set_access_mode(v1::AccessMode::Enforced, None).await.unwrap();
}

pub async fn apply(agent: &Agent, rules: &str) {
    apply_at(agent, &agent.spec().cluster, rules).await;
}

pub async fn apply_at(agent: &Agent, level: &str, rules: &str) {
    let file = agent.spec().log.with_extension("rules");
    fs::write(&file, rules).unwrap();
    Cli::new([agent.socket()])
        .stdout(&["access", "apply", "--yes", "--timeout=50s", "--at", level, file.to_str().unwrap()])
        .await;
}

pub fn options(endpoint: &str) -> ClientOptions {
    ClientOptions::new([endpoint]).call_timeout(MAX_WAIT).rounds(20)
}

/// Returns a client that calls as root on the agent's socket.
pub fn root(agent: &Agent) -> Client {
    Client::new(options(&agent.socket())).unwrap()
}

pub async fn new_key(agent: &Agent, account: &str) -> String {
    root(agent).create_access_key(account, Duration::from_secs(3600)).await.unwrap().secret
}

/// Writes a new key of an account to a file, and returns its path. Each call for an agent writes the same file.
pub async fn key_file(agent: &Agent, account: &str) -> String {
    let file = agent.spec().log.with_extension("key");
    fs::write(&file, new_key(agent, account).await).unwrap();
    file.display().to_string()
}

pub fn with_key(agent: &Agent, key: &str) -> Client {
    Client::new(options(agent.api()).key(key)).unwrap()
}

/// A client with a new key of an account.
pub async fn client(agent: &Agent, account: &str) -> Client {
    with_key(agent, &new_key(agent, account).await)
}

pub async fn session(client: &Client) -> Session {
    client.open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap()
}

pub async fn define(client: &Client, service: v1::Service, prune: bool) -> Result<v1::ApplyServicesResponse, Error> {
    client.apply_services(v1::ApplyServicesRequest { services: vec![service], prune, ..<_>::default() }).await
}

pub fn claim(path: &str) -> v1::LockClaim {
    v1::LockClaim { path: path.into(), no_wait: true, ..<_>::default() }
}

#[track_caller]
pub fn assert_fails<T: Debug>(result: Result<T, Error>, reason: Reason) -> String {
    let error = result.unwrap_err();
    assert_eq!(error.reason(), Some(&reason), "{error}");
    error.to_string()
}

#[track_caller]
pub fn denied<T: Debug>(result: Result<T, Error>) -> String {
    assert_fails(result, Reason::AccessDenied)
}

/// Returns the messages of a watch as text, up to the first that contains `pattern`. Fails if the watch ends earlier.
pub async fn read_until<T: Debug>(watch: &mut Watch<T>, pattern: &str) -> Result<String, Error> {
    let mut all = String::new();
    let read = async {
        while !all.contains(pattern) {
            all += &format!("{:?}\n", watch.next().await.unwrap()?);
        }
        Ok(all.clone())
    };
    timeout(MAX_WAIT, read).await.unwrap_or_else(|_| panic!("no {pattern:?} in:\n{all}"))
}

/// Runs a client in a thread of the user `nobody`.
pub async fn as_nobody(endpoint: &str, work: impl AsyncFnOnce(Client) + Send + 'static) {
    let options = options(endpoint).rounds(1);
    let thread = std::thread::spawn(move || {
        rustix::thread::set_thread_uid(rustix::process::Uid::from_raw(65534)).unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(work(Client::new(options).unwrap()));
    });
    tokio::task::spawn_blocking(|| thread.join().unwrap()).await.unwrap();
}
