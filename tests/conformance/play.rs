//! Runs a conformance scenario step by step, on a cluster of three agents.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use quorate::{Client, Session, SessionOptions};
use quorate_tests::{Cluster, Lab, Plan, services::PATIENT};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::{sync::oneshot, time::timeout};

use crate::{
    access::Enforced,
    expect::{Kept, filled, fits, is_consistent},
    program::{Answer, Program},
    proxy::{Fault, Proxy},
    scenario::{Scenario, Step},
};

/// Timeout of a step, and the time for which a step is repeated.
const LIMIT: Duration = Duration::from_secs(60);
const REPEATED: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(50);
/// Keys of a step that the runner handles itself, and does not send to the program.
const OWN: [&str; 8] = ["on", "do", "expect", "fails", "save", "begin", "until", "endpoints"];
/// An address without a listener.
const NOBODY: &str = "127.0.0.1:1";

/// State of a scenario that runs with one driver.
struct Stage<'a> {
    cluster: Cluster,
    command: &'a [String],
    programs: BTreeMap<String, Program>,
    proxies: BTreeMap<String, Proxy>,
    begun: BTreeMap<String, oneshot::Receiver<Answer>>,
    kept: Kept,
    enforced: Option<Enforced>,
    /// The runner's own sessions, which hold the names that it has bound. They last as long as the scenario.
    filled: Vec<Session>,
}

/// Runs a scenario on a fresh cluster, because a shared cluster would remember earlier failures.
pub async fn play(scenario: &Scenario, command: &[String]) -> Result<()> {
    let plan = if scenario.has_cables { Plan::inside(Lab::new(3, 1)) } else { Plan::new(3) };
    let mut plan = plan.quorate().flags(&PATIENT);
    if scenario.is_site {
        plan.is_site("here", &[], 1);
    }
    let cluster = plan.form().await;
    cluster.quorum_all().await;
    let mut stage = Stage {
        cluster,
        command,
        programs: BTreeMap::new(),
        proxies: BTreeMap::new(),
        begun: BTreeMap::new(),
        kept: Kept::new(),
        enforced: None,
        filled: Vec::new(),
    };
    for name in scenario.steps.iter().filter_map(|step| step.text("on")).collect::<BTreeSet<_>>() {
        stage.start(name).await?;
    }
    for (number, step) in scenario.steps.iter().enumerate() {
        stage.step(step).await.with_context(|| format!("step {}: {}", number + 1, step.shown()))?;
    }
    for (name, proxy) in &stage.proxies {
        ensure!(proxy.to_be_lost().is_empty(), "{name} has lost no answer of {:?}", proxy.to_be_lost());
    }
    Ok(())
}

impl Stage<'_> {
    /// Starts a program, and waits until it has made a call to the first agent.
    ///
    /// A JVM loads its network code during the first call. On a busy machine, that takes longer than the default call timeout.
    async fn start(&mut self, name: &str) -> Result<()> {
        let program = Program::start(self.command)?;
        let endpoints = [self.endpoint(&json!(1))];
        for step in [
            json!({"op": "connect", "client": "first", "endpoints": endpoints, "call_timeout": LIMIT.as_secs()}),
            json!({"op": "agent", "client": "first"}),
            json!({"op": "close_client", "client": "first"}),
        ] {
            let answer = answer(program.tell(serde_json::from_value(step)?).await?).await?;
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
            return self.act(step).await;
        }
        if let Some(name) = step.text("end") {
            let receiver = self.begun.remove(name).with_context(|| format!("nothing is begun as {name}"))?;
            return self.judge(step, answer(receiver).await?);
        }
        if let Some(prefix) = step.text("fill") {
            return self.fill(step, prefix).await;
        }
        if let Some(rules) = step.0.get("enforce") {
            let enforced = Enforced::new(&self.endpoint(&json!(1)), serde_json::from_value(rules.clone())?).await?;
            self.kept.extend(enforced.keys().map(|(account, key)| (account.to_owned(), key.into())));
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
        let words = ["lose_answer", "hold_answer", "hold_stream", "holding", "disconnect", "newer"];
        if let Some((word, proxy)) = words.into_iter().find_map(|word| Some((word, step.text(word)?))) {
            return control(self.proxy(proxy)?, word, step).await;
        }
        let node = |word| step.0.get(word).and_then(Value::as_u64).and_then(|node| usize::try_from(node).ok());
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
        let whom = ["kill", "start", "freeze", "thaw"].into_iter().find_map(|word| Some((word, step.0.get(word)?)));
        match whom {
            Some((word, Value::Number(number))) => self.befall_agent(word, &format!("n{number}")).await,
            Some((word, Value::String(program))) => self.befall_program(word, program).await,
            _ => bail!("there is no such step"),
        }
    }

    /// Runs a step that a program executes.
    async fn act(&mut self, step: &Step) -> Result<()> {
        let until = step.0.contains_key("until").then(|| Instant::now() + REPEATED);
        loop {
            let receiver = self.tell(step).await?;
            if let Some(name) = step.text("begin") {
                self.begun.insert(name.to_owned(), receiver);
                return Ok(());
            }
            match self.judge(step, answer(receiver).await?) {
                Err(_) if until.is_some_and(|end| Instant::now() < end) => tokio::time::sleep(PAUSE).await,
                outcome => return outcome,
            }
        }
    }

    async fn tell(&self, step: &Step) -> Result<oneshot::Receiver<Answer>> {
        let program = self.program(step.text("on").context("a step is on a program")?)?;
        let fields = step.0.iter().filter(|(key, _)| !OWN.contains(&key.as_str()));
        let mut told: Answer = fields.map(|(key, value)| (key.clone(), filled(value, &self.kept))).collect();
        told.insert("op".to_owned(), step.text("do").context("a step does something")?.into());
        if let Some(Value::Array(endpoints)) = step.0.get("endpoints") {
            let endpoints: Vec<String> = endpoints.iter().map(|endpoint| self.endpoint(endpoint)).collect();
            told.insert("endpoints".to_owned(), endpoints.into());
        }
        program.tell(told).await
    }

    fn endpoint(&self, endpoint: &Value) -> String {
        match endpoint {
            Value::Number(number) => self.cluster.agent(&format!("n{number}")).api().to_owned(),
            Value::String(word) if word == "dead" => NOBODY.to_owned(),
            Value::String(word) => self.proxies.get(word).map_or_else(|| word.clone(), Proxy::address),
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
    fn judge(&mut self, step: &Step, answer: Answer) -> Result<()> {
        let result = match (answer.get("ok"), answer.get("error"), step.0.get("fails")) {
            (Some(ok), _, None) => ok,
            (_, Some(error), Some(fails)) => {
                let fails = filled(fails, &self.kept);
                ensure!(fits(&fails, error), "it failed otherwise: {error}");
                ensure!(is_consistent(error), "its text or reason contradicts its unknown outcome: {error}");
                return Ok(());
            }
            (_, error, None) => bail!("it failed: {}", error.unwrap_or(&Value::Null)),
            (ok, _, Some(_)) => bail!("it did not fail: {}", ok.unwrap_or(&Value::Null)),
        };
        if let Some(expected) = step.0.get("expect") {
            let expected = filled(expected, &self.kept);
            ensure!(fits(&expected, result), "the answer is {result}");
        }
        if let Some(Value::Object(save)) = step.0.get("save") {
            for (name, field) in save {
                let field = field.as_str().context("a field has a name")?;
                self.kept.insert(name.clone(), result.get(field).cloned().unwrap_or(Value::Null));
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
            let answer = answer(self.tell(&next).await?).await?;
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
        for some in paths.chunks(32) {
            let bind = some.iter().map(|path| session.bind(path, value.clone()));
            futures_util::future::try_join_all(bind).await?;
        }
        self.filled.push(session);
        Ok(())
    }

    async fn befall_agent(&mut self, word: &str, name: &str) -> Result<()> {
        let agent = self.cluster.agent_mut(name);
        match word {
            "kill" => agent.kill_dash_nine(),
            "start" => {
                agent.restart();
                self.cluster.quorum_all().await;
            }
            "freeze" => agent.sigstop(),
            _ => agent.sigcont(),
        }
        Ok(())
    }

    async fn befall_program(&mut self, word: &str, name: &str) -> Result<()> {
        match word {
            "kill" => drop(self.programs.remove(name)),
            "start" => self.start(name).await?,
            word => {
                let signal = if word == "freeze" { Signal::STOP } else { Signal::CONT };
                self.program(name)?.signal(signal)?;
            }
        }
        Ok(())
    }
}

async fn control(proxy: &Proxy, word: &str, step: &Step) -> Result<()> {
    let method = step.text("method").context("an answer of a method");
    match word {
        "lose_answer" => proxy.plan(method?, Fault::LoseAnswer),
        "hold_answer" => proxy.plan(method?, Fault::HoldAnswer),
        "hold_stream" => proxy.plan(method?, Fault::HoldStream),
        "holding" => timeout(LIMIT, proxy.holding()).await.context("nothing is withheld")?,
        "disconnect" => timeout(LIMIT, proxy.disconnect()).await.context("nothing is withheld")?,
        _ => proxy.be_newer(),
    }
    Ok(())
}

async fn answer(receiver: oneshot::Receiver<Answer>) -> Result<Answer> {
    let answer = timeout(LIMIT, receiver).await.with_context(|| format!("no answer within {LIMIT:?}"))?;
    answer.context("the driver has ended")
}
