//! Tests with invalid or excessive requests for sessions, names, locks and barriers: each is refused with its reason,
//! and other clients are unharmed (L1).
//!
//! `QUORATE_TEST_FLOOD=100000 cargo test --workspace --test system input::coordination::` makes a client request that many
//! sessions. The client's limit is a tenth of the number.

use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use quorate::{
    Client, ClientOptions, Error, Reason, Session, SessionOptions,
    v1::{
        self, AcquireLockRequest, BarrierPlan, GetLockRequest, OpenSessionRequest, WatchNamesRequest,
        barrier_plan::Parties, lock_service_client::LockServiceClient, name_service_client::NameServiceClient,
        session_service_client::SessionServiceClient,
    },
};
use quorate_tests::{Agent, Cluster, MAX_WAIT, Plan, StabilityCheck, lock_claim, services::LONG_TIMEOUTS};
use tonic::{Code, Status};
use tonic_types::StatusExt;

/// Number of concurrent requests in a flood.
const CONCURRENCY: usize = 256;

async fn cluster(flags: &[&str]) -> Cluster {
    Plan::new(3).flags(&LONG_TIMEOUTS).flags(flags).form_quorate().await
}

async fn open(agent: &Agent) -> Session {
    agent.client().open_session(SessionOptions::new().ttl(Duration::from_secs(60))).await.unwrap()
}

fn reason(status: &Status) -> (Code, String) {
    let info = status.get_details_error_info().unwrap_or_else(|| panic!("no ErrorInfo in {status:?}"));
    (status.code(), info.reason)
}

fn refusal_reason<T: std::fmt::Debug>(result: Result<T, Error>) -> Reason {
    result.unwrap_err().reason().unwrap_or_else(|| panic!("no reason")).clone()
}

/// Lets another client acquire and release a lock in a loop during `load`. Returns its longest wait.
async fn longest_lock_wait(agent: &Agent, load: impl Future<Output = ()>) -> Duration {
    let client = Client::new(ClientOptions::new([agent.api()]).call_timeout(MAX_WAIT)).unwrap();
    let session = client.open_session(SessionOptions::new()).await.unwrap();
    let mut longest = Duration::ZERO;
    let mut flood = std::pin::pin!(load);
    loop {
        let start = Instant::now();
        let once = async {
            session.acquire(lock_claim("others")).await.unwrap();
            session.release("others").await.unwrap();
        };
        tokio::select! {
            () = &mut flood => return longest,
            () = once => longest = longest.max(start.elapsed()),
        }
    }
}

#[tokio::test]
async fn l1_a_client_that_opens_too_many_sessions_hurts_nobody_else() {
    let requested =
        std::env::var("QUORATE_TEST_FLOOD").map_or(4_000, |text| text.parse().expect("a number of sessions"));
    let allowed = requested / 10;
    let cluster = cluster(&["--max-client-sessions", &allowed.to_string()]).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let (flooded, other) = (cluster.agent("n1").channel(), cluster.agent("n2"));
    let flood = async {
        let open = |_| {
            let mut client = SessionServiceClient::new(flooded.clone());
            async move {
                let request =
                    OpenSessionRequest { ttl: Some(Duration::from_secs(60).try_into().unwrap()), ..<_>::default() };
                client.open_session(request).await.map(drop)
            }
        };
        let (mut opened, mut limited) = (0, 0);
        let mut responses = stream::iter(0..requested).map(open).buffer_unordered(CONCURRENCY);
        while let Some(response) = responses.next().await {
            match response {
                Ok(()) => opened += 1,
                Err(status) => {
                    assert_eq!(reason(&status), (Code::ResourceExhausted, "LIMIT_REACHED".to_owned()), "{status}");
                    limited += 1;
                }
            }
        }
        println!("{opened} sessions were opened, {limited} refused");
        // The other client has the same address, so it shares the limit.
        assert!((allowed - 10..=allowed).contains(&opened), "as many as one client may have: {opened}");
    };
    let longest = longest_lock_wait(other, flood).await;
    println!("somebody else waited {longest:?} for a lock at most");
    // A client at its limit has room again when its sessions end. Other clients always had room.
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn l1_a_lock_that_is_flooded_hurts_nobody_else() {
    let cluster = cluster(&["--max-queue", "50"]).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let holder = open(cluster.agent("n1")).await;
    holder.acquire(lock_claim("flooded")).await.unwrap();
    let flood = async {
        let wait = |_| async { refusal_reason(open(cluster.agent("n1")).await.acquire(lock_claim("flooded")).await) };
        // The requests that fit into the queue keep waiting.
        let mut responses = stream::iter(0..200).map(wait).buffer_unordered(200);
        for _ in 0..150 {
            assert_eq!(responses.next().await, Some(Reason::LimitReached));
        }
        let queue = cluster.agent("n1").client().lock("flooded").await.unwrap();
        assert_eq!(queue.waiting, 50, "{queue:?}");
    };
    let longest = longest_lock_wait(cluster.agent("n2"), flood).await;
    println!("somebody else waited {longest:?} for a lock at most");
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn invalid_requests_are_refused_with_reason() {
    let cluster = cluster(&["--max-names", "40", "--max-session-names", "20", "--max-participants", "3"]).await;
    let n1 = cluster.agent("n1");
    let session = open(n1).await;
    for path in ["", "/a", "a/", "a//b", "a/./b", "..", "a\nb", &"x".repeat(1025), &"y".repeat(256)] {
        assert_eq!(refusal_reason(session.acquire(lock_claim(path)).await), Reason::BadRequest, "{path:?}");
        assert_eq!(refusal_reason(session.bind(path, "").await), Reason::BadRequest, "{path:?}");
    }
    assert_eq!(refusal_reason(session.bind("a", vec![0; 64 * 1024 + 1]).await), Reason::LimitReached);
    session.bind("a", vec![0; 64 * 1024]).await.unwrap();

    // Sessions that are invalid, or belong to another client.
    let mut locks = LockServiceClient::new(n1.channel());
    let token = session.token().to_owned();
    let (id, secret) = token.split_once('.').unwrap();
    let wrong = format!("{id}.{}", if secret.starts_with('0') { secret.replace('0', "1") } else { "0".repeat(32) });
    for (text, code, expected) in [
        ("", Code::FailedPrecondition, "SESSION_REQUIRED"),
        ("nonsense", Code::InvalidArgument, "BAD_REQUEST"),
        (&format!("999-1.{secret}"), Code::NotFound, "SESSION_UNKNOWN"),
        (&wrong, Code::PermissionDenied, "SESSION_TOKEN_WRONG"),
    ] {
        let request = AcquireLockRequest { session: text.to_owned(), claim: Some(lock_claim("b")), ..<_>::default() };
        let status = locks.acquire_lock(request).await.unwrap_err();
        assert_eq!(reason(&status), (code, expected.to_owned()), "{text}");
    }
    let status = locks.get_lock(GetLockRequest { path: "a".into(), ..<_>::default() }).await.unwrap_err();
    assert_eq!(reason(&status).1, "NAME_MISMATCH");
    for cursor in ["x", "AAAA", "%%%"] {
        let request = WatchNamesRequest { cursor: cursor.into(), ..<_>::default() };
        let status = NameServiceClient::new(n1.channel()).watch_names(request).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_CURSOR".to_owned()));
    }
    for ttl in [Duration::from_millis(999), Duration::from_secs(3601)] {
        let request = OpenSessionRequest { ttl: Some(ttl.try_into().unwrap()), ..<_>::default() };
        let status = SessionServiceClient::new(n1.channel()).open_session(request).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_REQUEST".to_owned()), "{status}");
    }

    // The configured number of names is allowed, and no more.
    for number in 1..20 {
        session.bind(&format!("n/{number}"), "").await.unwrap();
    }
    assert_eq!(refusal_reason(session.bind("n/20", "").await), Reason::LimitReached, "of one session");
    let other = open(n1).await;
    for number in 20..40 {
        other.bind(&format!("n/{number}"), "").await.unwrap();
    }
    assert_eq!(refusal_reason(open(n1).await.bind("n/40", "").await), Reason::LimitReached, "in all");
    session.unbind("n/1").await.unwrap();
    let plan = BarrierPlan { parties: Some(Parties::Count(4)), ..BarrierPlan::default() };
    assert_eq!(
        refusal_reason(session.enter_barrier("gate", plan).await),
        Reason::LimitReached,
        "so many could never come"
    );
    // A path that is used as one kind of name cannot be used as another kind.
    assert_eq!(refusal_reason(session.release("n/2").await), Reason::NameMismatch);
    assert_eq!(refusal_reason(session.resign("n/2").await), Reason::NameMismatch);
    assert_eq!(refusal_reason(session.proclaim("n/2", "").await), Reason::NameMismatch);
    // The refused requests have changed nothing.
    let names = n1.client().names("").await.unwrap().bindings;
    assert_eq!(names.len(), 39);
    assert!(names.iter().all(|binding| binding.kind() == v1::NameKind::Binding));
}
