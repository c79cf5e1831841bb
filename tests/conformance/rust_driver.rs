//! Conformance driver of the Rust SDK. See `README.md` beside this file for its requests and responses.

mod rust_barriers;
mod rust_caches;
mod rust_participation;
mod rust_quorum;
mod rust_values;

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use futures_util::{Stream, StreamExt};
use quorate::{
    Client, ClientOptions, Error, EventWatchOptions, LookupOptions, Loss, MembershipWatchOptions, NameWatchOptions,
    Session, SessionOptions, v1,
};
use serde_json::{Map, Value, json};
use tokio::{
    io::{AsyncBufReadExt, BufReader, stdin},
    runtime::Handle,
    time::timeout,
};

use crate::{rust_caches::Caches, rust_participation::Participations, rust_quorum::Quorums};

type Args = Map<String, Value>;
type LockKey = (String, String);
/// Messages of a watch in the driver's response format, each with its cursor.
type Messages = Pin<Box<dyn Stream<Item = Result<Value, Error>> + Send>>;

/// The reason for the failure of a step.
enum Failure {
    Sdk(Error),
    /// The step timed out.
    TimedOut,
    /// An error in the scenario or in this driver.
    Invalid(String),
}

impl<E: Into<Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Sdk(error.into())
    }
}

/// Objects that the scenario has created, by their names in the scenario.
#[derive(Default)]
struct Driver {
    clients: Mutex<BTreeMap<String, Client>>,
    sessions: Mutex<BTreeMap<String, Session>>,
    /// The tokens of the locks that are held.
    held: Mutex<BTreeMap<LockKey, v1::Token>>,
    watches: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Messages>>>>,
    /// Whether each watch was stale when it was last read.
    stale: Mutex<BTreeMap<String, bool>>,
    caches: Caches,
    quorums: Quorums,
    participations: Participations,
}

#[tokio::main]
async fn main() {
    let driver = Arc::new(Driver::default());
    let mut lines = BufReader::new(stdin()).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let Ok(Value::Object(args)) = serde_json::from_str::<Value>(&line) else { continue };
        let driver = Arc::clone(&driver);
        tokio::spawn(async move {
            let id = args.get("id").cloned().unwrap_or_default();
            match driver.step(&args).await {
                Ok(result) => println!("{}", json!({"id": id, "ok": result})),
                Err(failure) => println!("{}", json!({"id": id, "error": failure.to_json()})),
            }
        });
    }
}

impl Driver {
    async fn step(&self, args: &Args) -> Result<Value, Failure> {
        match text(args, "op").as_str() {
            "connect" => self.connect(args),
            "close_client" => {
                locked(&self.clients).remove(&text(args, "client"));
                Ok(json!({}))
            }
            "caller" => {
                let response = self.client(args)?.caller().await?;
                Ok(json!({"account": response.caller.unwrap_or_default().account, "may": response.may}))
            }
            "background" => {
                // This step is a task itself.
                let others = Handle::current().metrics().num_alive_tasks().saturating_sub(1);
                Ok(json!({"left": vec!["a task"; others]}))
            }
            "agent" | "view" | "nodes" | "sites" | "quorum" | "lock" | "leader" | "name" | "names" | "barrier"
            | "recovery" | "watch" => self.query(args).await,
            "put" | "delete" | "delete_prefix" | "change" | "first" => {
                let held = locked(&self.held).get(&(text(args, "session"), text(args, "lock"))).copied();
                rust_values::change(&self.client(args)?, args, held).await
            }
            "value" | "values" | "count" => rust_values::read(&self.client(args)?, args).await,
            "grant_lease" | "renew_lease" | "lease" | "revoke_lease" => {
                rust_values::lease(&self.client(args)?, args).await
            }
            "await_quorum" => self.quorums.open(&self.client(args)?, args).await,
            "has_quorum" | "quorum_lost" | "close_quorum" => self.quorums.step(args).await,
            "open_cache" => self.caches.open(&self.client(args)?, args).await,
            "cached" | "close_cache" => self.caches.step(args),
            "end_session" | "end_reservation" => self.operator_step(args).await,
            "participate" => {
                self.participations.begin(self.client(args)?, args);
                Ok(json!({}))
            }
            "phase" | "finish" | "notice" | "participation" | "stop_participating" => {
                self.participations.step(args).await
            }
            "open_session" | "resume_session" => self.open_session(args).await,
            "detach_session" => {
                let session =
                    locked(&self.sessions).remove(&text(args, "session")).ok_or_else(|| invalid("no such session"))?;
                Ok(json!({"token": session.token()}))
            }
            "next" => self.next(args).await,
            "stale" => Ok(json!({"stale": locked(&self.stale).get(&text(args, "watch")).is_some_and(|stale| *stale)})),
            "close_watch" => {
                locked(&self.watches).remove(&text(args, "watch"));
                Ok(json!({}))
            }
            _ => self.session_step(args).await,
        }
    }

    fn connect(&self, args: &Args) -> Result<Value, Failure> {
        let endpoints = args.get("endpoints").and_then(Value::as_array).into_iter().flatten();
        let mut options = ClientOptions::new(endpoints.filter_map(Value::as_str));
        if let Some(time) = seconds(args, "call_timeout") {
            options = options.call_timeout(time);
        }
        if let Some(time) = seconds(args, "attempt_timeout") {
            options = options.attempt_timeout(time);
        }
        if let Some(rounds) = number(args, "rounds") {
            options = options.rounds(u32::try_from(rounds).unwrap_or(u32::MAX));
        }
        if args.contains_key("key") {
            options = options.key(text(args, "key"));
        }
        options = options.require_quorum(flag(args, "require_quorum"));
        if args.contains_key("at") {
            options = options.at(text(args, "at"));
        }
        locked(&self.clients).insert(text(args, "client"), Client::new(options)?);
        Ok(json!({}))
    }

    fn client(&self, args: &Args) -> Result<Client, Failure> {
        locked(&self.clients).get(&text(args, "client")).cloned().ok_or_else(|| invalid("no such client"))
    }

    /// Executes a query of a client.
    async fn query(&self, args: &Args) -> Result<Value, Failure> {
        let client = self.client(args)?;
        let path = text(args, "path");
        let (is_local, local) = (args.contains_key("local"), LookupOptions::new().local(true));
        Ok(match text(args, "op").as_str() {
            "agent" => json!({"node": client.agent().await?.header.unwrap_or_default().node_name}),
            "view" => {
                let response = client.view().await?;
                let state = v1::ViewState::try_from(response.state)
                    .map_or_else(|_| response.state.to_string(), |state| state.as_str_name().to_owned());
                let members = response.view.unwrap_or_default().members.into_iter().map(|member| member.node_name);
                json!({"members": members.collect::<Vec<_>>(), "state": state})
            }
            "nodes" => {
                let names = client.nodes().await?.nodes.into_iter().map(|node| node.node_name);
                json!({"nodes": names.collect::<BTreeSet<_>>()})
            }
            "sites" => {
                let names = client.sites().await?.sites.into_iter().map(|site| site.site_name);
                json!({"sites": names.collect::<Vec<_>>()})
            }
            "quorum" => {
                let quorum = client.quorum().await?.quorum.unwrap_or_default();
                json!({"has": quorum.granted, "epoch": quorum.epoch})
            }
            "lock" => {
                let response = client.lock(&path).await?;
                let holders: Vec<_> = response.holders.into_iter().map(|holder| holder.session_id).collect();
                json!({"holders": holders, "waiting": response.waiting})
            }
            "leader" => {
                let value = client.leader(&path).await?.leader.map(|leader| leader.value);
                json!({"value": value.map(|value| String::from_utf8_lossy(&value).into_owned())})
            }
            "name" => {
                let bindings = client.name(&path).await?.bindings;
                json!({"bindings": bindings.iter().map(binding_json).collect::<Vec<_>>()})
            }
            "names" => {
                let prefix = text(args, "prefix");
                let response =
                    if is_local { client.names_with(&prefix, local).await } else { client.names(&prefix).await };
                let bindings = response?.bindings;
                let path = |binding: Option<&v1::Binding>| binding.map(|binding| binding.path.clone());
                json!({"count": bindings.len(), "first": path(bindings.first()), "last": path(bindings.last())})
            }
            "barrier" => {
                let response =
                    if is_local { client.barrier_with(&path, local).await } else { client.barrier(&path).await };
                let barrier = response?.barrier.unwrap_or_default();
                json!({"arrived": barrier.arrived_session_ids.len(), "missing": barrier.missing})
            }
            "recovery" => {
                let recovery = client.recovery().await?.recovery.unwrap_or_default();
                let stage = recovery.stage().as_str_name().trim_start_matches("RECOVERY_STAGE_");
                let programs = recovery.nodes.iter().flat_map(|node| &node.participants);
                let mut names: Vec<_> = programs.map(|program| &program.name).collect();
                names.sort();
                json!({"stage": stage, "epoch": recovery.epoch, "participants": names})
            }
            _ => {
                let watch = Arc::new(tokio::sync::Mutex::new(watch(&client, args)?));
                locked(&self.watches).insert(text(args, "watch"), watch);
                json!({})
            }
        })
    }

    /// Carries out a step of an operator.
    async fn operator_step(&self, args: &Args) -> Result<Value, Failure> {
        let (client, path) = (self.client(args)?, text(args, "path"));
        match text(args, "op").as_str() {
            "end_session" => _ = client.end_session(&text(args, "session_id"), flag(args, "release_now")).await?,
            _ => _ = client.end_reservation(Some(path.as_str()).filter(|path| !path.is_empty())).await?,
        }
        Ok(json!({}))
    }

    async fn open_session(&self, args: &Args) -> Result<Value, Failure> {
        let client = self.client(args)?;
        let session = if text(args, "op") == "open_session" {
            let options = SessionOptions::new().label(text(args, "label")).group(text(args, "group"));
            let options = seconds(args, "ttl").map_or(options.clone(), |ttl| options.ttl(ttl));
            client.open_session(options).await?
        } else {
            client.resume_session(&text(args, "token")).await?
        };
        let response = json!({"id": session.id(), "token": session.token()});
        locked(&self.sessions).insert(text(args, "session"), session);
        Ok(response)
    }

    /// Executes a step on a session.
    async fn session_step(&self, args: &Args) -> Result<Value, Failure> {
        let name = text(args, "session");
        let session = locked(&self.sessions).get(&name).cloned().ok_or_else(|| invalid("no such session"))?;
        let session = if args.contains_key("keep_place") { session.keeping_places() } else { session };
        let path = text(args, "path");
        let key = (name.clone(), path.clone());
        let value = value(args);
        Ok(match text(args, "op").as_str() {
            "close_session" => {
                locked(&self.sessions).remove(&name);
                session.close().await?;
                json!({})
            }
            "valid" => json!({"valid": session.is_live(), "left": session.left().as_secs_f64()}),
            "wait_lost" => match session.lost(seconds(args, "margin").unwrap_or_default()).await {
                Loss::Ended(error) => json!({"reason": error.reason().map(ToString::to_string)}),
                _ => json!({"reason": null}),
            },
            "acquire" => self.acquire(args, &session, key).await?,
            "release" => {
                locked(&self.held).remove(&key);
                session.release(&path).await?;
                json!({})
            }
            "held" => json!({"valid": locked(&self.held).contains_key(&key) && session.is_live()}),
            "campaign" => json!({"token": token(with_timeout(args, session.campaign(&path, value)).await?.token)}),
            "proclaim" => session.proclaim(&path, value).await.map(|_| json!({}))?,
            "resign" => session.resign(&path).await.map(|_| json!({}))?,
            "bind" => {
                let (shared, expected_revision) = (flag(args, "shared"), number(args, "expected_revision"));
                let request = v1::BindNameRequest { path, value, shared, expected_revision, ..<_>::default() };
                let response = session.bind_name(request).await?;
                json!({"token": token(response.token), "revision": response.modified_revision})
            }
            "unbind" => session.unbind(&path).await.map(|_| json!({}))?,
            op @ ("enter" | "meet" | "leave" | "leave_with_result") => {
                rust_barriers::run(op, args, &session, path).await?
            }
            "abort" => {
                json!({"generation": session.abort_barrier(&path, &text(args, "reason")).await?.generation})
            }
            other => return Err(invalid(&format!("no such step: {other}"))),
        })
    }

    async fn acquire(&self, args: &Args, session: &Session, key: LockKey) -> Result<Value, Failure> {
        let mode = match text(args, "mode").as_str() {
            "shared" => v1::NameMode::Shared,
            "counted" => v1::NameMode::Counted,
            _ => v1::NameMode::Exclusive,
        };
        let claim = v1::LockClaim {
            path: key.1.clone(),
            mode: mode.into(),
            limit: number(args, "limit").and_then(|limit| u32::try_from(limit).ok()).unwrap_or_default(),
            delay: seconds(args, "delay").and_then(|delay| delay.try_into().ok()),
            no_wait: args.contains_key("try"),
            ..v1::LockClaim::default()
        };
        let granted = match with_timeout(args, session.acquire(claim)).await {
            Err(Failure::Sdk(error))
                if args.contains_key("try")
                    && matches!(error.reason(), Some(quorate::Reason::NameHeld | quorate::Reason::NameDelayed)) =>
            {
                return Ok(json!({"token": null}));
            }
            response => response?.token,
        };
        locked(&self.held).extend(granted.map(|token| (key, token)));
        Ok(json!({"token": token(granted)}))
    }

    async fn next(&self, args: &Args) -> Result<Value, Failure> {
        let watch = locked(&self.watches).get(&text(args, "watch")).cloned().ok_or_else(|| invalid("no such watch"))?;
        let mut watch = watch.lock().await;
        let limit = seconds(args, "timeout").unwrap_or(Duration::from_secs(10));
        loop {
            let message = timeout(limit, watch.next()).await.map_err(|_| Failure::TimedOut)?;
            let message = message.ok_or_else(|| invalid("the watch has ended"))??;
            locked(&self.stale).insert(text(args, "watch"), message["stale"] == true);
            if message["kind"] != "bookmark" {
                return Ok(message);
            }
        }
    }
}

/// Awaits `wait` within the step's timeout.
async fn with_timeout<T>(args: &Args, wait: impl Future<Output = Result<T, Error>>) -> Result<T, Failure> {
    match seconds(args, "timeout") {
        Some(limit) => Ok(timeout(limit, wait).await.map_err(|_| Failure::TimedOut)??),
        None => Ok(wait.await?),
    }
}

fn watch(client: &Client, args: &Args) -> Result<Messages, Failure> {
    let (path, cursor) = (text(args, "path"), text(args, "cursor"));
    Ok(match text(args, "kind").as_str() {
        "names" => json_stream(client.watch_names(NameWatchOptions::new(path).cursor(cursor))?, |message| {
            (message.cursor.clone(), name_message(message.message.as_ref()))
        }),
        "values" => json_stream(client.watch_values(rust_values::watch_options(args))?, |message| {
            (message.cursor.clone(), rust_values::watch_event_json(message))
        }),
        "events" => {
            json_stream(client.watch_events(EventWatchOptions::new().path_prefix(path).cursor(cursor))?, |message| {
                use v1::watch_events_response::Message;
                let kind = message.message.as_ref().map(|message| match message {
                    Message::Snapshot(_) => "snapshot",
                    Message::Event(_) => "event",
                    Message::Bookmark(_) => "bookmark",
                    Message::Coordination(_) => "coordination",
                    Message::Recovery(_) => "recovery",
                });
                (message.cursor.clone(), json!({"kind": kind}))
            })
        }
        "membership" => {
            json_stream(client.watch_membership(MembershipWatchOptions::new().cursor(cursor))?, |message| {
                use v1::watch_membership_response::Message;
                let kind = message.message.as_ref().map(|message| match message {
                    Message::Snapshot(_) => "snapshot",
                    Message::View(_) => "view",
                    Message::TransitionStarted(_) => "transition_started",
                    Message::ViewStable(_) => "view_stable",
                    Message::Node(_) => "node",
                    Message::NodeForgotten(_) => "node_forgotten",
                    Message::Bookmark(_) => "bookmark",
                });
                (message.cursor.clone(), json!({"kind": kind}))
            })
        }
        "leader" => json_stream(client.observe_leader(&path), |message| {
            use v1::observe_leader_response::Message;
            let kind = message.message.as_ref().map(|message| match message {
                Message::Leader(_) => "leader",
                Message::NoLeader(_) => "no_leader",
                Message::Bookmark(_) => "bookmark",
            });
            (String::new(), json!({"kind": kind}))
        }),
        _ => return Err(invalid("no such watch")),
    })
}

fn json_stream<M: Send + 'static>(watch: quorate::Watch<M>, render: fn(&M) -> (String, Value)) -> Messages {
    Box::pin(futures_util::stream::unfold((watch, String::new()), move |(mut watch, mut last)| async move {
        let fields = watch.next().await?.map(|message| {
            let (cursor, mut fields) = render(&message);
            if !cursor.is_empty() {
                last = cursor;
            }
            (fields["cursor"], fields["stale"]) = (last.clone().into(), watch.is_stale().into());
            fields
        });
        Some((fields, (watch, last)))
    }))
}

fn name_message(message: Option<&v1::watch_names_response::Message>) -> Value {
    use v1::watch_names_response::Message;
    match message {
        None => json!({"kind": null}),
        Some(Message::Bookmark(_)) => json!({"kind": "bookmark"}),
        Some(Message::Snapshot(snapshot)) => json!({
            "kind": "snapshot",
            "reason": snapshot.reason().as_str_name(),
            "paths": snapshot.bindings.iter().map(|binding| binding.path.clone()).collect::<Vec<_>>(),
            "more": snapshot.more,
            "first": snapshot.first,
        }),
        Some(Message::Bound(bound)) => {
            let mut fields = binding_json(bound);
            fields["kind"] = "bound".into();
            fields
        }
        Some(Message::Unbound(unbound)) => {
            let path = unbound.binding.as_ref().map(|binding| binding.path.clone());
            json!({"kind": "unbound", "path": path, "end": unbound.reason().as_str_name()})
        }
    }
}

fn binding_json(binding: &v1::Binding) -> Value {
    let value = (binding.value.len() <= 256).then(|| String::from_utf8_lossy(&binding.value).into_owned());
    let (path, size, revision) = (&binding.path, binding.value.len(), binding.modified_revision);
    json!({"path": path, "value": value, "size": size, "revision": revision})
}

impl Failure {
    fn to_json(&self) -> Value {
        match self {
            Self::TimedOut => {
                json!({"kind": "deadline", "reason": null, "outcome_unknown": false, "text": "not in time"})
            }
            Self::Invalid(text) => json!({"kind": "other", "reason": null, "outcome_unknown": false, "text": text}),
            Self::Sdk(error) => {
                let kind = match error {
                    Error::Options(_) => "options",
                    Error::Refused(_) => "refused",
                    Error::Unavailable { .. } => "unavailable",
                    Error::Deadline { .. } => "deadline",
                    Error::Lost(_) => "lost",
                    _ => "other",
                };
                let (reason, is_unknown) = (error.reason().map(ToString::to_string), error.outcome_unknown());
                json!({"kind": kind, "reason": reason, "outcome_unknown": is_unknown, "text": error.to_string()})
            }
        }
    }
}

fn invalid(text: &str) -> Failure {
    Failure::Invalid(text.to_owned())
}

fn token(token: Option<v1::Token>) -> Option<[u64; 2]> {
    token.map(|token| [token.epoch, token.counter])
}

fn text(args: &Args, name: &str) -> String {
    args.get(name).and_then(Value::as_str).unwrap_or_default().to_owned()
}

/// Returns the value that a step gives, or a value of `size` letters.
fn value(args: &Args) -> Vec<u8> {
    match number(args, "size") {
        Some(size) => vec![b'x'; usize::try_from(size).unwrap_or(0)],
        None => text(args, "value").into_bytes(),
    }
}

fn flag(args: &Args, name: &str) -> bool {
    args.get(name) == Some(&Value::Bool(true))
}

fn number(args: &Args, name: &str) -> Option<u64> {
    args.get(name).and_then(Value::as_u64)
}

fn seconds(args: &Args, name: &str) -> Option<Duration> {
    args.get(name).and_then(Value::as_f64).map(Duration::from_secs_f64)
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
