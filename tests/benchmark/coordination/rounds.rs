//! Measurement loops of the coordination benchmark, one for each operation.

use std::{
    any::Any,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::try_join_all;
use quorate_tests::Cli;
use tokio::{
    sync::{Barrier, mpsc},
    task::JoinSet,
    time::sleep,
};

use super::group::{Client, Group, Party, Watch};
use crate::systems::Process;

/// Minimum time that a program holds the lock before it is killed. The maximum is twice as long.
const MIN_HOLD_TIME: Duration = Duration::from_millis(700);

/// Lets each client acquire and release its own lock in a loop. Returns the time of each cycle, and the cycles per
/// second.
pub(super) async fn lock(group: &Group, clients: usize, time: Duration) -> Result<(Vec<f64>, f64), String> {
    let all = if clients == 1 { vec![group.client(0).await?] } else { group.clients(clients).await? };
    run_lock_load(all.clone(), time / 4).await?;
    let start = Instant::now();
    let samples = run_lock_load(all, time).await?;
    let rate = samples.len() as f64 / start.elapsed().as_secs_f64();
    Ok((samples, rate))
}

/// Like `lock` with 64 clients, while `watchers` watchers wait for changes of other paths.
pub(super) async fn lock_watched(group: &Group, watchers: usize, time: Duration) -> Result<(Vec<f64>, f64), String> {
    let mut tasks = JoinSet::new();
    for mut watch in watch_all(group, (0..watchers).map(|n| format!("quiet/{n}/"))).await? {
        tasks.spawn(async move { next_change(&mut watch).await });
    }
    let result = lock(group, 64, time).await?;
    match tasks.try_join_next() {
        Some(ended) => Err(format!("a watcher of another path has ended: {ended:?}")),
        None => Ok(result),
    }
}

/// Opens a watch of each prefix, over ten connections.
async fn watch_all(group: &Group, prefixes: impl Iterator<Item = String>) -> Result<Vec<Watch>, String> {
    let connections: Vec<_> = (0..10).map(|n| group.connect(n)).collect::<Result<_, _>>()?;
    let opened = prefixes.zip(connections.iter().cycle());
    try_join_all(opened.map(|(prefix, connection)| async move { connection.watch(&prefix).await })).await
}

async fn run_lock_load(clients: Vec<Client>, time: Duration) -> Result<Vec<f64>, String> {
    let end = Instant::now() + time;
    let mut tasks: JoinSet<Result<Vec<f64>, String>> = JoinSet::new();
    for (number, mut client) in clients.into_iter().enumerate() {
        tasks.spawn(async move {
            let (path, mut samples) = (format!("locks/{number}"), Vec::new());
            while Instant::now() < end {
                let start = Instant::now();
                let held = client.lock(&path).await?;
                client.unlock(&path, held).await?;
                samples.push(start.elapsed().as_secs_f64());
            }
            Ok(samples)
        });
    }
    let all: Result<Vec<Vec<f64>>, String> = tasks.join_all().await.into_iter().collect();
    all.map(|all| all.concat())
}

/// Measures the hand-off of a lock between clients of two members. Each client holds the lock for `held`.
pub(super) async fn hand_off(group: &Group, held: Duration, rounds: usize) -> Result<Vec<f64>, String> {
    let (mut holder, mut waiter) = (group.client(0).await?, group.client(1).await?);
    let path = "handed";
    let mut samples = Vec::new();
    let mut holding = holder.lock(path).await?;
    for _ in 0..rounds {
        let (acquired, released) = tokio::join!(
            async {
                let held = waiter.lock(path).await?;
                Ok::<_, String>((held, Instant::now()))
            },
            async {
                sleep(held).await;
                let start = Instant::now();
                holder.unlock(path, holding).await?;
                Ok::<_, String>(start)
            }
        );
        let ((next, acquired_at), released_at) = (acquired?, released?);
        samples.push(acquired_at.saturating_duration_since(released_at).as_secs_f64());
        holding = next;
        std::mem::swap(&mut holder, &mut waiter);
    }
    holder.unlock(path, holding).await?;
    Ok(samples)
}

/// Measures the binding of an exclusive name. The release of the name is not timed.
pub(super) async fn bind(group: &Group, rounds: usize) -> Result<Vec<f64>, String> {
    let mut client = group.client(0).await?;
    let mut samples = Vec::new();
    for round in 0..rounds {
        let path = format!("bound/{round}");
        let start = Instant::now();
        client.bind(&path, "value").await?;
        samples.push(start.elapsed().as_secs_f64());
        client.unbind(&path).await?;
    }
    Ok(samples)
}

/// Measures a barrier whose participants are spread over the members. Each participant's time starts when all are
/// ready.
pub(super) async fn barrier(group: &Group, size: usize, double: bool, rounds: usize) -> Result<Vec<f64>, String> {
    let path = format!("barrier/{size}/{double}");
    let ready = Arc::new(Barrier::new(size));
    let mut tasks: JoinSet<Result<Vec<f64>, String>> = JoinSet::new();
    for number in 0..size {
        let (path, ready) = (path.clone(), Arc::clone(&ready));
        let mut party = Party::new(&group.connect(number)?, &path, size, number, double).await?;
        tasks.spawn(async move {
            let mut samples = Vec::new();
            for _ in 0..rounds {
                ready.wait().await;
                let start = Instant::now();
                party.enter(&path).await?;
                if double {
                    party.leave(&path).await?;
                    samples.push(start.elapsed().as_secs_f64());
                } else {
                    samples.push(start.elapsed().as_secs_f64());
                    party.clear(&path).await?;
                }
            }
            Ok(samples)
        });
    }
    let all: Result<Vec<Vec<f64>>, String> = tasks.join_all().await.into_iter().collect();
    all.map(|all| all.concat())
}

/// Measures the time from a change of a value until the last of `watchers` watchers has received it.
pub(super) async fn fan_out(group: &Group, watchers: usize, rounds: usize) -> Result<Vec<f64>, String> {
    let mut writer = group.client(0).await?;
    let path = "watched";
    writer.bind(path, "0").await?;
    let (sender, mut receiver) = mpsc::unbounded_channel();
    // One task per watcher, as if they were separate programs. The tasks outlive the rounds, so their start is not
    // timed.
    let mut tasks = JoinSet::new();
    for mut watch in watch_all(group, std::iter::repeat_n(path.to_owned(), watchers)).await? {
        let sender = sender.clone();
        tasks.spawn(async move { while sender.send(next_change(&mut watch).await.map(|_| Instant::now())).is_ok() {} });
    }
    let mut samples = Vec::new();
    // The first round only confirms that all tasks are waiting.
    for round in 0..=rounds {
        let start = Instant::now();
        writer.change(path, &round.to_string()).await?;
        let mut last = start;
        for _ in 0..watchers {
            last = last.max(receiver.recv().await.ok_or("the watchers have ended")??);
        }
        samples.extend((round > 0).then(|| (last - start).as_secs_f64()));
    }
    tasks.shutdown().await;
    writer.unbind(path).await?;
    Ok(samples)
}

async fn next_change(watch: &mut Watch) -> Result<Vec<(String, bool)>, String> {
    loop {
        let changes = watch.next().await?;
        if !changes.is_empty() {
            return Ok(changes);
        }
    }
}

/// Measures the time until a watcher sees the names of abandoned sessions removed. All rounds run concurrently.
pub(super) async fn expiry(group: &Group, ttl: Duration, rounds: usize) -> Result<Vec<f64>, String> {
    let connection = group.connect(0)?;
    let watcher = group.connect(1)?;
    let measure_one = async |number: usize| {
        let path = format!("expiry/{}/{number}", ttl.as_secs());
        let mut watch = watcher.watch(&path).await?;
        let start = Instant::now();
        let mut client = connection.session(ttl).await?;
        client.bind(&path, "value").await?;
        drop(client);
        while !next_change(&mut watch).await?.iter().any(|(_, removed)| *removed) {}
        Ok::<_, String>(start.elapsed().as_secs_f64())
    };
    try_join_all((0..rounds).map(measure_one)).await
}

/// Kills a program that holds a lock with a one-second session, and measures the time until the next waiter has the
/// lock.
pub(super) async fn succession(group: &Group, tied: bool, rounds: usize) -> Result<Vec<f64>, String> {
    let mut samples = Vec::new();
    for round in 0..rounds {
        let path = format!("office/{tied}/{round}");
        let mut watch = group.connect(1)?.watch(&path).await?;
        let program = start_lock_holder(group, tied, &path)?;
        next_change(&mut watch).await?;
        let mut next = group.client(1).await?;
        let waiting = tokio::spawn(async move { next.lock(&path).await.map(|_| Instant::now()) });
        // After this pause the waiter is queued, and the program's last keep-alive lies a random time back.
        sleep(MIN_HOLD_TIME + MIN_HOLD_TIME.mul_f64(fastrand::f64())).await;
        let start = Instant::now();
        drop(program);
        let acquired_at = waiting.await.map_err(|error| error.to_string())??;
        samples.push(acquired_at.saturating_duration_since(start).as_secs_f64());
    }
    Ok(samples)
}

/// Starts a command-line program that holds a lock, as in a script. Dropping the result kills it with signal 9.
fn start_lock_holder(group: &Group, tied: bool, path: &str) -> Result<Box<dyn Any>, String> {
    let endpoints = group.endpoints();
    if matches!(group, Group::Quorate(..)) {
        let args: Vec<&str> = ["lock", path, "--ttl", "1s"].into_iter().chain(tied.then_some("--tied")).collect();
        return Ok(Box::new(Cli::new(endpoints).follow(&args)));
    }
    let mut command = Command::new("etcdctl");
    command.env("ETCDCTL_API", "3").args(["--endpoints", &endpoints.join(","), "lock", "--ttl", "1", path]);
    Ok(Box::new(Process::start_silent(&mut command).map_err(|error| format!("etcdctl cannot be started: {error}"))?))
}
