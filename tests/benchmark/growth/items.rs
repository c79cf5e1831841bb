//! The items whose number grows, and the requests that are timed beside them.

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::{Client, ClientOptions, Session, SessionOptions, ValueWatchOptions};
use quorate_proto::v1::{
    ApplyServicesRequest, ChangeValuesRequest, GetRecoveryRequest, LockClaim, Service, ValueEdit,
    recovery_service_client::RecoveryServiceClient, value_edit::Edit,
};
use quorate_tests::{
    Cluster,
    services::{ServiceFixture, ready, recovery_client},
};
use tokio::task::JoinSet;
use tonic::transport::Channel;

const VALUE: [u8; 256] = [0; 256];
/// Number of values in a transaction, and of sessions or watchers on a connection.
const BATCH: usize = 100;

#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    Values,
    Watchers,
    Sessions,
    Services,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Request {
    Write,
    Read,
    Lock,
    Session,
    Apply,
    Recovery,
}

/// The items of a cluster, which last as long as this value.
pub(super) struct Items {
    count: usize,
    client: Client,
    session: Session,
    recovery: RecoveryServiceClient<Channel>,
    services: ServiceFixture,
    sessions: Vec<Session>,
    watchers: JoinSet<usize>,
}

impl Kind {
    pub(super) const ALL: [Self; 4] = [Self::Values, Self::Watchers, Self::Sessions, Self::Services];

    pub(super) fn name(self) -> &'static str {
        ["values", "watchers", "sessions", "services"][self as usize]
    }

    /// Returns the larger number of items.
    pub(super) fn count(self) -> usize {
        [1_000_000, 9000, 9000, 1000][self as usize]
    }

    pub(super) fn requests(self) -> &'static [Request] {
        match self {
            Self::Values | Self::Watchers => &[Request::Write, Request::Read],
            Self::Sessions => &[Request::Lock, Request::Session],
            Self::Services => &[Request::Write, Request::Lock, Request::Apply, Request::Recovery],
        }
    }
}

impl Request {
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Write => "write, ms",
            Self::Read => "latest read, ms",
            Self::Lock => "lock and unlock, ms",
            Self::Session => "open and close a session, ms",
            Self::Apply => "change one definition, ms",
            Self::Recovery => "GetRecovery, ms",
        }
    }
}

impl Items {
    pub(super) async fn create(kind: Kind, cluster: &Cluster, count: usize) -> Result<Self> {
        let leader = cluster.agent(&cluster.primary().await);
        let client = leader.client().clone();
        let (session, recovery) = (client.open_session(SessionOptions::new()).await?, recovery_client(leader));
        let (services, sessions, watchers) = Default::default();
        let mut items = Self { count, client, session, recovery, services, sessions, watchers };
        let batches = (0..count).step_by(BATCH).map(|first| first..count.min(first + BATCH));
        let connect = |number: usize| Client::new(ClientOptions::new([cluster.agents()[number / BATCH % 3].api()]));
        match kind {
            Kind::Values => {
                let edit = |number| ValueEdit { path: path(number), edit: Some(Edit::Put(VALUE.into())) };
                let requests =
                    batches.map(|batch| ChangeValuesRequest { edits: batch.map(edit).collect(), ..<_>::default() });
                let changes = stream::iter(requests).map(|request| items.client.change_values(request));
                changes.buffered(8).map_ok(drop).try_collect::<()>().await?;
            }
            Kind::Watchers => {
                for batch in batches {
                    let client = connect(batch.start)?;
                    for number in batch {
                        let mut watch = client.watch_values(ValueWatchOptions::new(path(number)))?;
                        watch.next().await.context("no snapshot")??;
                        items.watchers.spawn(watch.count());
                    }
                }
            }
            Kind::Sessions => {
                for batch in batches {
                    let client = connect(batch.start)?;
                    for number in batch {
                        let session = client.open_session(SessionOptions::new()).await?;
                        session.bind(&path(number), VALUE).await?;
                        items.sessions.push(session);
                    }
                }
            }
            Kind::Services => {
                items.apply((0..count).map(|number| items.service(number)).collect()).await?;
                let all_ready = |status: &_| match ready(status).values().flatten().count() {
                    ready if ready == count => Ok(()),
                    ready => Err(format!("{ready} are ready")),
                };
                cluster.recovered(&["n1", "n2", "n3"], all_ready).await;
            }
        }
        Ok(items)
    }

    /// Sends a request about a random item.
    pub(super) async fn send(&mut self, request: Request) -> Result<()> {
        let number = fastrand::usize(..self.count);
        match request {
            Request::Write => drop(self.client.put_value(&path(number), VALUE).await?),
            Request::Read => drop(self.client.value(&path(number)).await?),
            Request::Lock => {
                self.session.acquire(LockClaim { path: "lock".into(), ..LockClaim::default() }).await?;
                self.session.release("lock").await?;
            }
            Request::Session => self.client.open_session(SessionOptions::new()).await?.close().await?,
            Request::Apply => {
                self.apply(vec![Service { description: fastrand::u64(..).to_string(), ..self.service(number) }]).await?
            }
            Request::Recovery => {
                let status = self.recovery.get_recovery(GetRecoveryRequest {}).await?.into_inner().recovery;
                ensure!(status.is_some_and(|status| status.instances.len() == self.count), "instances are missing");
            }
        }
        Ok(())
    }

    fn service(&self, number: usize) -> Service {
        self.services.script(&format!("s{number:04}"), "exec sleep 3600")
    }

    async fn apply(&self, services: Vec<Service>) -> Result<()> {
        self.recovery.clone().apply_services(ApplyServicesRequest { services, ..<_>::default() }).await?;
        Ok(())
    }
}

fn path(number: usize) -> String {
    format!("items/{number:07}")
}
