//! `quorate voters`: lists and changes the voters.

use quorate::v1;

use crate::app::App;
use crate::args::{DEFAULT_MAX_VOTERS, VotersArgs, VotersChange};
use crate::failure::Failure;
use crate::{json, text};

/// Applies the requested change, if any, and lists the current voters. The voters change one set at a time.
pub async fn run(mut app: App, args: VotersArgs) -> Result<(), Failure> {
    let change = args.change.map(request);
    if let Some(change) = &change {
        app.client.set_voters(change.clone()).await?;
    }
    let mut response = app.client.voters().await?;
    // The agent may not have heard of the change yet.
    if let Some(v1::SetVotersRequest { mode, most, mut pinned_names }) = change {
        pinned_names.sort_unstable();
        response = v1::ListVotersResponse { mode, most, pinned_names, ..response };
    }
    Ok(app.out.show(&json::Voters::from(&response), |paint| text::quorum::voters(&response, paint))?)
}

fn request(change: VotersChange) -> v1::SetVotersRequest {
    let (mode, most, pinned_names) = match change {
        VotersChange::Auto { most: 0 } => (v1::VoterMode::Auto, DEFAULT_MAX_VOTERS, Vec::new()),
        VotersChange::Auto { most } => (v1::VoterMode::Auto, most, Vec::new()),
        VotersChange::Pin { names } => (v1::VoterMode::Pinned, 0, names),
    };
    v1::SetVotersRequest { mode: mode.into(), most, pinned_names }
}
