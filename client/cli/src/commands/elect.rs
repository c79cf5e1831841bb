//! `quorate elect`: joins or observes a leader election.

use std::time::Duration;

use futures_util::StreamExt;
use quorate::v1::{self, observe_leader_response::Message};
use tokio::time::timeout;

use super::held_session::{HeldSession, NameGrant, with_session};
use crate::app::App;
use crate::args::ElectArgs;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::signals::{Signals, until_interrupted};
use crate::watch::with_warnings;
use crate::{json, text};

/// Pause before this program joins the election again.
const REJOIN_DELAY: Duration = Duration::from_secs(1);

pub async fn run(mut app: App, args: ElectArgs) -> Result<(), Failure> {
    if args.show {
        let response = app.client.leader_with(&args.name, args.lookup.options()).await;
        let response = response.map_err(|error| Failure::of_read(error, args.lookup.local))?;
        return show(&mut app, response.header.as_ref(), response.leader.as_ref());
    }
    if args.observe {
        return until_interrupted(observe(app, &args.name)).await;
    }
    // Also catches the signals that arrive while a session is being closed.
    let mut signals = Signals::install()?;
    loop {
        let result = with_session(app.client.clone(), &args.session, "", args.wait.wait, async |held| {
            lead(&mut app, held, &args).await
        })
        .await;
        if !args.again || !matches!(result, Ok(()) | Err(Failure::Command(_) | Failure::Lost(_))) {
            return result;
        }
        // The pause gives other candidates their turn, and keeps a failing command from running in a tight loop.
        if timeout(REJOIN_DELAY, signals.next()).await.is_ok() {
            return result;
        }
        let reason = result.err().map_or_else(|| "the command has ended".to_owned(), |error| error.to_string());
        eprintln!("{reason}; joining election '{}' again", escape(&args.name));
    }
}

fn show(app: &mut App, header: Option<&v1::ResponseHeader>, leader: Option<&v1::Binding>) -> Result<(), Failure> {
    Ok(app.out.show_line(&json::Leader::new(header, leader), |_| text::coordination::leader(leader))?)
}

/// Shows the leader after each change. A watch that reconnects sends the present leader again, which is not shown twice.
async fn observe(mut app: App, path: &str) -> Result<(), Failure> {
    let mut watch = with_warnings(app.client.observe_leader(path), app.out.format());
    let mut last_leader: Option<Option<v1::Binding>> = None;
    while let Some(response) = watch.next().await {
        let v1::ObserveLeaderResponse { header, message } = response?;
        let leader = match message {
            Some(Message::Leader(leader)) => Some(leader),
            Some(Message::NoLeader(_)) => None,
            Some(Message::Bookmark(_)) | None => continue,
        };
        if last_leader.as_ref() != Some(&leader) {
            show(&mut app, header.as_ref(), leader.as_ref())?;
            last_leader = Some(leader);
        }
    }
    Ok(())
}

async fn lead(app: &mut App, held: &mut HeldSession, args: &ElectArgs) -> Result<(), Failure> {
    let subject = format!("election '{}'", escape(&args.name));
    let (session, client) = (held.session.clone(), app.client.clone());
    let wait_reason = async {
        let leader = client.leader(&args.name).await.ok()?.leader;
        Some(text::coordination::leader(leader.as_ref()).trim_end().to_owned())
    };
    let campaign = session.campaign(&args.name, args.value.as_bytes());
    let v1::CampaignResponse { token, header, .. } = held.wait_for(&subject, wait_reason, campaign).await?;
    let grant = NameGrant { event: "leading", variable: "QUORATE_ELECTION", path: &args.name, token, header };
    held.hold_grant(app, &subject, grant, &args.command).await
}
