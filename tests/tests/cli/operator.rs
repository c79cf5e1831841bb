//! An operator at the CLI of a cluster, for tests of plans, warnings, refusals and other texts.
//!
//! A test is a series of short steps that share one cluster, with [`Operator::reset`] between them.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use quorate_tests::{
    Cli, Cluster, MAX_WAIT, Plan,
    services::{LONG_TIMEOUTS, ServiceFixture, ready, recovery},
    wait_for, wait_until,
};

/// The resource agent `test:Resource`. It logs its starts, and its stop fails while the file `NODE.busy` exists.
const RESOURCE_AGENT: &str = r#"#!/bin/sh
file=$DIR/$QUORATE_NODE.$OCF_RESOURCE_INSTANCE
case $1 in
  meta-data) echo '<resource-agent><parameters><parameter name="disk"/></parameters></resource-agent>' ;;
  start) touch "$file" && echo "$OCF_RESOURCE_INSTANCE starts" >>$DIR/log ;;
  stop) [ ! -e "$DIR/$QUORATE_NODE.busy" ] && rm -f "$file" ;;
  monitor) [ -e "$file" ] || exit 7 ;;
esac
"#;

/// A cluster, and the CLI at `n1`.
///
/// In commands and files, `$DIR` is the folder of the test. `$SLEEP` is the key of a command that runs until it is stopped,
/// `$RESOURCE` that of a resource agent, and `$ROLE` has the commands of a role whose replicas all have the score 1.
/// `[$SH, 'SCRIPT']` is a command whose processes end with the test.
pub struct Operator {
    pub cluster: Cluster,
    pub cli: Cli,
    pub fixture: ServiceFixture,
}

/// The exit code of a command, and both of its outputs.
#[derive(Debug)]
pub struct Answer {
    command: String,
    code: i32,
    text: String,
}

impl Operator {
    /// Starts a cluster with quorum.
    pub async fn new(size: usize) -> Self {
        let (mut plan, fixture) = (Plan::new(size).flags(&LONG_TIMEOUTS), ServiceFixture::default());
        let folder = folder(&fixture);
        let agent = Path::new(&folder).join("resource.d/test/Resource");
        fs::create_dir_all(agent.parent().unwrap()).unwrap();
        fs::write(&agent, RESOURCE_AGENT.replace("$DIR", &folder)).unwrap();
        fs::set_permissions(agent, fs::Permissions::from_mode(0o755)).unwrap();
        for spec in plan.specs() {
            // The fixture ends all processes that have its variable. The system bus of this machine stays out of the test.
            let bus = format!("DBUS_SYSTEM_BUS_ADDRESS=unix:path={folder}/no-bus");
            spec.launcher = vec!["env".into(), format!("OCF_ROOT={folder}"), format!("QUORATE_TEST={folder}"), bus];
        }
        let cluster = plan.form_quorate().await;
        let operator = Self { cli: cluster.cli(&["n1"]), cluster, fixture };
        operator.cluster.wait_for_all_voters("n1").await;
        operator.wait_for_members(size).await;
        operator
    }

    /// Removes all services, and waits for their end.
    pub async fn reset(&self) {
        self.with_file("service apply --prune --yes --wait=60s", "[services]").await.exits(0);
        self.fixture.clear_log();
    }

    fn expand(&self, text: &str) -> String {
        text.replace("$SLEEP", "command = [$SH, 'exec sleep 1000']")
            .replace("$SH", "'env', 'QUORATE_TEST=$DIR', 'sh', '-c'")
            .replace("$RESOURCE", "ocf.agent = 'test:Resource'")
            .replace("$ROLE", "promote = ['true'], demote = ['true'], score = ['echo', '1']")
            .replace("$DIR", &folder(&self.fixture))
    }

    /// Runs a command, whose words are separated by spaces.
    pub async fn try_run(&self, command: &str) -> Answer {
        let output = self.cli.run(&Vec::from_iter(self.expand(command).split(' '))).await;
        Answer { command: command.to_owned(), code: output.code, text: output.stdout + &output.stderr }
    }

    /// Runs a command that must succeed.
    pub async fn run(&self, command: &str) -> Answer {
        self.try_run(command).await.exits(0)
    }

    /// Runs a command with one more argument: a file with this content.
    pub async fn with_file(&self, command: &str, content: &str) -> Answer {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, self.expand(content)).unwrap();
        let answer = self.try_run(&format!("{command} {}", file.path().display())).await;
        Answer { command: format!("{command} with {content}"), ..answer }
    }

    /// Asks for the plan of these definitions.
    pub async fn plan(&self, services: &str) -> Answer {
        self.with_file("service apply --dry-run", services).await
    }

    /// Applies definitions, and does not wait for the services.
    pub async fn define(&self, services: &str) -> Answer {
        self.with_file("service apply --yes", services).await.exits(0)
    }

    /// Applies definitions, and waits for the result.
    pub async fn try_apply(&self, services: &str) -> Answer {
        self.with_file("service apply --yes --wait=60s", services).await
    }

    /// Applies definitions, and waits until the services run.
    pub async fn apply(&self, services: &str) -> Answer {
        self.try_apply(services).await.exits(0)
    }

    /// Repeats a command until its output matches a pattern, with any exit code.
    pub async fn wait_for(&self, command: &str, pattern: &str) -> Answer {
        wait_for(pattern, MAX_WAIT, async || {
            let answer = self.try_run(command).await;
            if answer.matches(pattern) { Ok(answer) } else { Err(answer.text) }
        })
        .await
    }

    /// Repeats a command until it succeeds.
    pub async fn wait_for_success(&self, command: &str) {
        self.cli.wait_for_success(&Vec::from_iter(self.expand(command).split(' '))).await;
    }

    /// Waits until recovery has this many members.
    async fn wait_for_members(&self, count: usize) {
        let agent = self.cluster.agent("n1");
        wait_until("the members", async || recovery(agent).await.is_ok_and(|status| status.nodes.len() == count)).await;
    }

    /// Waits until a service is ready on one of these nodes, and on no other.
    pub async fn wait_on(&self, service: &str, nodes: &[&str]) {
        wait_for(format!("{service} on one of {nodes:?}"), MAX_WAIT, async || {
            let status = recovery(self.cluster.agent("n1")).await.map_err(|error| error.to_string())?;
            match ready(&status).get(service).map(Vec::as_slice) {
                Some([node]) if nodes.contains(&node.as_str()) => Ok(()),
                _ => Err(format!("{:?}", status.instances)),
            }
        })
        .await;
    }

    /// Stops one of three agents in order, and waits until the others go on without it.
    pub async fn stop_agent(&mut self, node: &str) {
        self.cluster.stop(&[node]).await;
        self.wait_for_members(2).await;
    }

    /// Writes a file in the folder of the test.
    pub fn write(&self, name: &str, content: &str) {
        fs::write(self.fixture.file(name), self.expand(content)).unwrap();
    }

    /// Creates such a file, without content.
    pub fn touch(&self, name: &str) {
        self.write(name, "");
    }

    /// Removes such a file.
    pub fn remove(&self, name: &str) {
        fs::remove_file(self.fixture.file(name)).unwrap();
    }
}

fn folder(fixture: &ServiceFixture) -> String {
    fixture.file("").trim_end_matches('/').to_owned()
}

impl Answer {
    /// Asserts the exit code.
    #[track_caller]
    pub fn exits(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{}:\n{}", self.command, self.text);
        self
    }

    /// Asserts that a line contains a pattern. `*` stands for any text, and a space for any number of spaces.
    #[track_caller]
    pub fn says(self, pattern: &str) -> Self {
        assert!(self.matches(pattern), "no {pattern:?} from {}:\n{}", self.command, self.text);
        self
    }

    /// Asserts that no line contains a pattern.
    #[track_caller]
    pub fn lacks(self, pattern: &str) -> Self {
        assert!(!self.matches(pattern), "{pattern:?} from {}:\n{}", self.command, self.text);
        self
    }

    /// Joins all lines, for a text that the CLI wraps.
    pub fn in_one_line(self) -> Self {
        Self { text: self.text.replace('\n', " "), ..self }
    }

    fn matches(&self, pattern: &str) -> bool {
        self.text.lines().any(|line| {
            let line = Vec::from_iter(line.split_whitespace()).join(" ");
            pattern.split('*').try_fold(line.as_str(), |rest, part| Some(rest.split_once(part)?.1)).is_some()
        })
    }
}
