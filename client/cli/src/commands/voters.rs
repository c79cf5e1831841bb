//! `quorate voters`: lists and changes the voters.

use quorate::v1;

use crate::app::App;
use crate::args::{VotersArgs, VotersChange};
use crate::failure::Failure;
use crate::{json, text};

/// Applies the requested change, if any, and lists the current voters. The voters change one set at a time.
pub async fn run(mut app: App, args: VotersArgs) -> Result<(), Failure> {
    if let Some(change) = args.change {
        app.client.set_voters(request(change)).await?;
    }
    let response = app.client.voters().await?;
    Ok(app.out.show(&json::Voters::from(&response), |paint| text::quorum::voters(&response, paint))?)
}

fn request(change: VotersChange) -> v1::SetVotersRequest {
    let (mode, most, pinned_names) = match change {
        VotersChange::Auto { most } => (v1::VoterMode::Auto, most, Vec::new()),
        VotersChange::Pin { names } => (v1::VoterMode::Pinned, 0, names),
    };
    v1::SetVotersRequest { mode: mode.into(), most, pinned_names }
}
