//! Benchmark of the Rust SDK's overhead over a bare gRPC stub: per call, and per event of a watch with a backlog.
//!
//! `quorate-overhead HOST:PORT` prints a line of JSON, as the programs of the other SDKs do in their folders `benchmark`;
//! `sdk-bindings/tools/bench_sdks` runs them all.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::{StreamExt, future::try_join_all};
use quorate::{Client, NameWatchOptions, Session, SessionOptions, v1};
use quorate_proto::v1::{name_service_client::NameServiceClient, quorum_service_client::QuorumServiceClient};
use tonic::transport::{Channel, Endpoint};

const ROUNDS: usize = 20;
const CALLS: u32 = 200;
const WARM_UP: u32 = 500;
/// Number of changes to read; fewer than an agent keeps as history.
const CHANGES: u32 = 3000;
const TIMEOUT: Duration = Duration::from_secs(5);
const PREFIX: &str = "overhead/rust/";

/// Times in microseconds, with a bare stub and with the SDK.
struct Timings {
    bare: f64,
    sdk: f64,
}

#[tokio::main]
async fn main() -> Result<()> {
    let endpoint = std::env::args().nth(1).context("give an endpoint, as in 127.0.0.1:7401")?;
    let channel = Endpoint::from_shared(format!("http://{endpoint}"))?.connect().await?;
    let client = Client::connect([endpoint]).await?;
    let (call, event) = (measure_calls(&channel, &client).await?, measure_events(&channel, &client).await?);
    let to_json = |Timings { bare, sdk }: Timings| serde_json::json!({"bare_us": bare, "sdk_us": sdk});
    println!("{}", serde_json::json!({"call": to_json(call), "event": to_json(event)}));
    Ok(())
}

async fn measure_calls(channel: &Channel, client: &Client) -> Result<Timings> {
    let mut stub = QuorumServiceClient::new(channel.clone());
    let (mut bare, mut sdk) = (Vec::new(), Vec::new());
    for round in 0..=ROUNDS {
        // The first round is a warm-up.
        let count = if round == 0 { WARM_UP } else { CALLS };
        let start = Instant::now();
        for _ in 0..count {
            let mut request = tonic::Request::new(v1::GetQuorumRequest::default());
            request.set_timeout(TIMEOUT);
            stub.get_quorum(request).await?;
        }
        bare.push(micros_per_op(start, count));
        let start = Instant::now();
        for _ in 0..count {
            client.quorum().await?;
        }
        sdk.push(micros_per_op(start, count));
    }
    Ok(Timings { bare: median(&mut bare[1..]), sdk: median(&mut sdk[1..]) })
}

async fn measure_events(channel: &Channel, client: &Client) -> Result<Timings> {
    let mut watch = client.watch_names(NameWatchOptions::new(PREFIX))?;
    let cursor = watch.next().await.context("a snapshot")??.cursor;
    drop(watch);
    let session = client.open_session(SessionOptions::new()).await?;
    make_changes(&session).await?;
    let mut stub = NameServiceClient::new(channel.clone());
    let (mut bare, mut sdk) = (Vec::new(), Vec::new());
    for _ in 0..=ROUNDS {
        let request =
            v1::WatchNamesRequest { prefix: PREFIX.to_owned(), cursor: cursor.clone(), require_quorum: false };
        let mut stream = stub.watch_names(request).await?.into_inner();
        stream.message().await?.context("a first message")?;
        let start = Instant::now();
        for _ in 1..CHANGES {
            stream.message().await?.context("a change")?;
        }
        bare.push(micros_per_op(start, CHANGES - 1));
        let mut watch = client.watch_names(NameWatchOptions::new(PREFIX).cursor(cursor.clone()))?;
        watch.next().await.context("a first message")??;
        let start = Instant::now();
        for _ in 1..CHANGES {
            watch.next().await.context("a change")??;
        }
        sdk.push(micros_per_op(start, CHANGES - 1));
    }
    session.close().await?;
    Ok(Timings { bare: median(&mut bare[1..]), sdk: median(&mut sdk[1..]) })
}

/// Makes the changes that the watches read.
async fn make_changes(session: &Session) -> Result<()> {
    let paths: Vec<String> = (0..32).map(|number| format!("{PREFIX}{number}")).collect();
    for number in 0..CHANGES.div_ceil(32) {
        try_join_all(paths.iter().map(|path| session.bind(path, number.to_string()))).await?;
    }
    Ok(())
}

/// Returns the microseconds per operation, for `count` operations since `start`.
fn micros_per_op(start: Instant, count: u32) -> f64 {
    start.elapsed().as_secs_f64() * 1e6 / f64::from(count)
}

fn median(values: &mut [f64]) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
