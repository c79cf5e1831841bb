//! Runs a conformance scenario step by step, on a cluster of three agents.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use quorate::{Client, Session, SessionOptions};
use quorate_tests::{Cluster, Lab, Plan, services::LONG_TIMEOUTS};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::{sync::oneshot, time::timeout};

use crate::{
    access::EnforcedRules,
    expect::{Variables, is_consistent, is_match, substitute},
    program::{Fields, Program},
    proxy::{Fault, Proxy},
    scenario::{Scenario, Step},
};

/// Timeout of a step, and the time for which a step is repeated.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Keys of a step that the runner handles itself, and does not send to the program.
const RUNNER_KEYS: [&str; 9] = ["on", "do", "expect", "fails", "save", "begin", "until", "times", "endpoints"];
/// An address without a listener.
const DEAD_ADDRESS: &str = "127.0.0.1:1";

/// State of a scenario that runs with one driver.
struct Runner<'a> {
    cluster: Cluster,
    command: &'a [String],
    programs: BTreeMap<String, Program>,
    proxies: BTreeMap<String, Proxy>,
    pending: BTreeMap<String, oneshot::Receiver<Fields>>,
    variables: Variables,
    enforced: Option<EnforcedRules>,
    /// The runner's own sessions, which hold the names that it has bound. They last as long as the scenario.
    sessions: Vec<Session>,
}

/// Runs a scenario on a fresh cluster, because a shared cluster would remember earlier failures.
pub async fn run_scenario(scenario: &Scenario, command: &[String]) -> Result<()> {
    let plan = if scenario.has_cables { Plan::inside(Lab::new(3, 1)) } else { Plan::new(3) };
    let mut plan = plan.with_quorum().flags(&LONG_TIMEOUTS);
    if scenario.is_site {
        plan.make_site("here", &[], 1);
    }
    let cluster = plan.form().await;
    cluster.quorum_all().await;
    let mut runner = Runner {
        cluster,
        command,
        programs: BTreeMap::new(),
        proxies: BTreeMap::new(),
        pending: BTreeMap::new(),
        variables: Variables::new(),
        enforced: None,
        sessions: Vec::new(),
    };
    for name in scenario.steps.iter().filter_map(|step| step.text("on")).collect::<BTreeSet<_>>() {
        runner.start(name).await?;
    }
    for (number, step) in scenario.steps.iter().enumerate() {
        runner.step(step).await.with_context(|| format!("step {}: {}", number + 1, step.to_line()))?;
    }
    for (name, proxy) in &runner.proxies {
        ensure!(proxy.pending_faults().is_empty(), "{name} has lost no answer of {:?}", proxy.pending_faults());
    }
    Ok(())
}

impl Runner<'_> {
    /// Starts a program, and waits until it has made a call to the first agent.
    ///
    /// A JVM loads its network code during the first call. On a busy machine, that takes longer than the default call timeout.
    async fn start(&mut self, name: &str) -> Result<()> {
        let program = Program::start(self.command)?;
        let endpoints = [self.endpoint(&json!(1))];
        for step in [
            json!({"op": "connect", "client": "first", "endpoints": endpoints, "call_timeout": STEP_TIMEOUT.as_secs()}),
            json!({"op": "agent", "client": "first"}),
            json!({"op": "close_client", "client": "first"}),
        ] {
            let answer = receive(program.send(serde_json::from_value(step)?).await?).await?;
            ensure!(answer.contains_key("ok"), "the first call of {name} failed: {answer:?}");
        }
        self.programs.insert(name.to_owned(), program);
        Ok(())
    }

    async fn step(&mut self, step: &Step) -> Result<()> {
        if let Some(watch) = step.text("read") {
            return self.read(step, watch).await;
        }
        if step.0.contains_key("on") {
            return self.run_on_program(step).await;
        }
        if let Some(name) = step.text("end") {
            let receiver = self.pending.remove(name).with_context(|| format!("nothing is begun as {name}"))?;
            return self.check(step, receive(receiver).await?);
        }
        if let Some(prefix) = step.text("fill") {
            return self.fill(step, prefix).await;
        }
        if let Some(rules) = step.0.get("enforce") {
            let enforced =
                EnforcedRules::new(&self.endpoint(&json!(1)), serde_json::from_value(rules.clone())?).await?;
            self.variables.extend(enforced.keys().map(|(account, key)| (account.to_owned(), key.into())));
            self.enforced = Some(enforced);
            return Ok(());
        }
        if let Some(account) = step.text("revoke") {
            return self.enforced.as_mut().context("no rules are enforced")?.revoke(account).await;
        }
        if let Some(name) = step.text("proxy") {
            let agent = self.endpoint(step.0.get("to").context("a proxy goes to an agent")?);
            self.proxies.insert(name.to_owned(), Proxy::start(&agent).await?);
            return Ok(());
        }
        let actions = ["lose_answer", "hold_answer", "hold_stream", "holding", "disconnect", "newer"];
        if let Some((action, proxy)) = actions.into_iter().find_map(|action| Some((action, step.text(action)?))) {
            return control_proxy(self.proxy(proxy)?, action, step).await;
        }
        let node = |action| step.0.get(action).and_then(Value::as_u64).and_then(|node| usize::try_from(node).ok());
        if let Some(node) = node("cut_off") {
            self.cluster.lab().cut_off(node);
            return Ok(());
        }
        if let Some(node) = node("reconnect") {
            self.cluster.lab().reconnect(node);
            return Ok(());
        }
        if let Some(node) = node("new_disk") {
            self.cluster.agent_mut(&format!("n{node}")).restart_alone_with_new_disk().await;
            return Ok(());
        }
        let target =
            ["kill", "start", "freeze", "thaw"].into_iter().find_map(|action| Some((action, step.0.get(action)?)));
        match target {
            Some((action, Value::Number(number))) => self.control_agent(action, &format!("n{number}")).await,
            Some((action, Value::String(program))) => self.control_program(action, program).await,
            _ => bail!("there is no such step"),
        }
    }

    /// Runs a step that a program executes.
    async fn run_on_program(&mut self, step: &Step) -> Result<()> {
        if let Some(times) = step.0.get("times").and_then(Value::as_u64) {
            return self.run_at_once(step, times).await;
        }
        let deadline = step.0.contains_key("until").then(|| Instant::now() + RETRY_TIMEOUT);
        loop {
            let receiver = self.send(step).await?;
            if let Some(name) = step.text("begin") {
                self.pending.insert(name.to_owned(), receiver);
                return Ok(());
            }
            match self.check(step, receive(receiver).await?) {
                Err(_) if deadline.is_some_and(|end| Instant::now() < end) => tokio::time::sleep(RETRY_DELAY).await,
                outcome => return outcome,
            }
        }
    }

    /// Sends a step many times without waiting, and then checks each response.
    async fn run_at_once(&mut self, step: &Step, times: u64) -> Result<()> {
        let mut receivers = Vec::new();
        for _ in 0..times {
            receivers.push(self.send(step).await?);
        }
        for receiver in receivers {
            self.check(step, receive(receiver).await?)?;
        }
        Ok(())
    }

    async fn send(&self, step: &Step) -> Result<oneshot::Receiver<Fields>> {
        let program = self.program(step.text("on").context("a step is on a program")?)?;
        let fields = step.0.iter().filter(|(key, _)| !RUNNER_KEYS.contains(&key.as_str()));
        let mut request: Fields =
            fields.map(|(key, value)| (key.clone(), substitute(value, &self.variables))).collect();
        request.insert("op".to_owned(), step.text("do").context("a step does something")?.into());
        if let Some(Value::Array(endpoints)) = step.0.get("endpoints") {
            let endpoints: Vec<String> = endpoints.iter().map(|endpoint| self.endpoint(endpoint)).collect();
            request.insert("endpoints".to_owned(), endpoints.into());
        }
        program.send(request).await
    }

    fn endpoint(&self, endpoint: &Value) -> String {
        match endpoint {
            Value::Number(number) => self.cluster.agent(&format!("n{number}")).api().to_owned(),
            Value::String(name) if name == "dead" => DEAD_ADDRESS.to_owned(),
            Value::String(name) => self.proxies.get(name).map_or_else(|| name.clone(), Proxy::address),
            other => other.to_string(),
        }
    }

    fn program(&self, name: &str) -> Result<&Program> {
        self.programs.get(name).with_context(|| format!("{name} does not run"))
    }

    fn proxy(&self, name: &str) -> Result<&Proxy> {
        self.proxies.get(name).with_context(|| format!("there is no proxy {name}"))
    }

    /// Checks a response against the step's expectations, and saves the fields that the step names.
    fn check(&mut self, step: &Step, response: Fields) -> Result<()> {
        let result = match (response.get("ok"), response.get("error"), step.0.get("fails")) {
            (Some(ok), _, None) => ok,
            (_, Some(error), Some(fails)) => {
                let fails = substitute(fails, &self.variables);
                ensure!(is_match(&fails, error), "it failed otherwise: {error}");
                ensure!(is_consistent(error), "its text or reason contradicts its unknown outcome: {error}");
                return Ok(());
            }
            (_, error, None) => bail!("it failed: {}", error.unwrap_or(&Value::Null)),
            (ok, _, Some(_)) => bail!("it did not fail: {}", ok.unwrap_or(&Value::Null)),
        };
        if let Some(expected) = step.0.get("expect") {
            let expected = substitute(expected, &self.variables);
            ensure!(is_match(&expected, result), "the answer is {result}");
        }
        if let Some(Value::Object(save)) = step.0.get("save") {
            for (name, field) in save {
                let field = field.as_str().context("a field has a name")?;
                self.variables.insert(name.clone(), result.get(field).cloned().unwrap_or(Value::Null));
            }
        }
        Ok(())
    }

    /// Reads a watch of names until it has delivered as many paths as the step says.
    async fn read(&mut self, step: &Step, watch: &str) -> Result<()> {
        let paths = step.0.get("paths").and_then(Value::as_u64).context("how many")?;
        let next = json!({"on": step.text("on"), "do": "next", "watch": watch, "timeout": 30});
        let next: Step = serde_json::from_value(next)?;
        let mut known = BTreeSet::new();
        while (known.len() as u64) < paths {
            let answer = receive(self.send(&next).await?).await?;
            let message = answer.get("ok").with_context(|| format!("it failed: {answer:?}"))?;
            let listed = message.get("paths").and_then(Value::as_array).cloned().unwrap_or_default();
            known.extend(listed.iter().chain(message.get("path")).filter_map(|path| path.as_str().map(str::to_owned)));
        }
        Ok(())
    }

    /// Binds many names.
    async fn fill(&mut self, step: &Step, prefix: &str) -> Result<()> {
        let number = |key| step.0.get(key).and_then(Value::as_u64);
        let (count, size) = (number("count").context("how many")?, number("size").unwrap_or(1));
        let client = Client::connect(self.cluster.endpoints("n2")).await?;
        let session = client.open_session(SessionOptions::new().ttl(Duration::from_secs(60))).await?;
        let value = vec![b'x'; usize::try_from(size)?];
        let paths: Vec<String> = (0..count).map(|index| format!("{prefix}{index:04}")).collect();
        for chunk in paths.chunks(32) {
            let bind = chunk.iter().map(|path| session.bind(path, value.clone()));
            futures_util::future::try_join_all(bind).await?;
        }
        self.sessions.push(session);
        Ok(())
    }

    async fn control_agent(&mut self, action: &str, name: &str) -> Result<()> {
        let agent = self.cluster.agent_mut(name);
        match action {
            "kill" => agent.sigkill(),
            "start" => {
                agent.restart();
                self.cluster.quorum_all().await;
            }
            "freeze" => agent.sigstop(),
            _ => agent.sigcont(),
        }
        Ok(())
    }

    async fn control_program(&mut self, action: &str, name: &str) -> Result<()> {
        match action {
            "kill" => drop(self.programs.remove(name)),
            "start" => self.start(name).await?,
            action => {
                let signal = if action == "freeze" { Signal::STOP } else { Signal::CONT };
                self.program(name)?.signal(signal)?;
            }
        }
        Ok(())
    }
}

async fn control_proxy(proxy: &Proxy, action: &str, step: &Step) -> Result<()> {
    let method = step.text("method").context("an answer of a method");
    match action {
        "lose_answer" => proxy.plan_fault(method?, Fault::LoseAnswer),
        "hold_answer" => proxy.plan_fault(method?, Fault::HoldAnswer),
        "hold_stream" => proxy.plan_fault(method?, Fault::HoldStream),
        "holding" => timeout(STEP_TIMEOUT, proxy.wait_until_withheld()).await.context("nothing is withheld")?,
        "disconnect" => timeout(STEP_TIMEOUT, proxy.disconnect()).await.context("nothing is withheld")?,
        _ => proxy.emulate_newer_version(),
    }
    Ok(())
}

async fn receive(receiver: oneshot::Receiver<Fields>) -> Result<Fields> {
    let response =
        timeout(STEP_TIMEOUT, receiver).await.with_context(|| format!("no answer within {STEP_TIMEOUT:?}"))?;
    response.context("the driver has ended")
}
