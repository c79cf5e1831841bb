//! Benchmark of the overhead that enforced access rules add to a lock and its release.
//!
//! One cluster of three agents switches between no rules and enforced rules many times, since two clusters, or two
//! minutes, differ by more than the rules cost. The result is the median of the ratios of neighbouring rounds.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use quorate::{Client, ClientOptions, SessionOptions, v1};

use crate::{args::Plan, machine::Machine, report::Report, spread::Spread};

/// Accounts in the rules; each has a space.
const ACCOUNTS: usize = 1000;
/// Number of measured locks in a round. As many unmeasured locks precede them.
const LOCKS_PER_ROUND: usize = 150;
const PATH: &str = "team0/jobs/lock";

pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> Result<String> {
    let cluster = quorate_tests::Plan::new(3).flags(&["--access-mode=open"]).with_quorum().start();
    cluster.quorum_all().await;
    let agent = cluster.agent(&cluster.primary().await);
    let root = Client::connect([agent.socket()]).await?;
    let (mut open, mut enforced) = (Vec::new(), Vec::new());
    for pair in 0..if plan.quick { 10 } else { 100 } {
        for enforces in [pair % 2 == 0, pair % 2 == 1] {
            let (count, mode) = if enforces { (ACCOUNTS, v1::AccessMode::Enforced) } else { (0, v1::AccessMode::Open) };
            root.apply_access_rules(v1::ApplyAccessRulesRequest { rules: Some(rules(count)), ..<_>::default() })
                .await?;
            root.set_access_mode(mode, None).await?;
            let options = ClientOptions::new([agent.api()]);
            if enforces {
                let key = root.create_access_key("team0", Duration::from_secs(600)).await?;
                enforced.push(round(options.key(key.secret)).await?);
            } else {
                open.push(round(options).await?);
            }
        }
    }
    let ratios: Vec<_> = enforced.iter().zip(&open).map(|(with, without)| with / without).collect();
    let text = format!(
        "# Cost of access rules\n\nA lock and its release, {} pairs of rounds.\n\n\
         - open, without rules: {:.3} ms\n- enforced, with a key, limits, {ACCOUNTS} accounts and spaces: {:.3} ms\n\
         - difference: {:+.1} %\n",
        ratios.len(),
        median(&open)? * 1000.0,
        median(&enforced)? * 1000.0,
        (median(&ratios)? - 1.0) * 100.0,
    );
    Ok(Report(text).machine(machine).save(plan, "access")?)
}

fn rules(count: usize) -> v1::AccessRules {
    let limits =
        Some(v1::AccountLimits { sessions: 100, names: 100, requests_per_second: 1_000_000, ..<_>::default() });
    let team = |name: String| {
        let space = v1::Space { path: name.clone(), owner: name.clone(), ..<_>::default() };
        (v1::Account { name, may: vec!["use".into()], limits, ..<_>::default() }, space)
    };
    let (accounts, spaces) = (0..count).map(|number| team(format!("team{number}"))).unzip();
    v1::AccessRules { accounts, spaces }
}

/// The median time of a lock and its release, in seconds.
async fn round(options: ClientOptions) -> Result<f64> {
    let (session, mut times) = (Client::new(options)?.open_session(SessionOptions::new()).await?, Vec::new());
    for _ in 0..2 * LOCKS_PER_ROUND {
        let start = Instant::now();
        session.acquire(v1::LockClaim { path: PATH.into(), ..<_>::default() }).await?;
        session.release(PATH).await?;
        times.push(start.elapsed().as_secs_f64());
    }
    session.close().await?;
    median(&times[LOCKS_PER_ROUND..])
}

fn median(values: &[f64]) -> Result<f64> {
    Ok(Spread::of(values.iter().copied()).context("nothing was measured")?.median)
}
