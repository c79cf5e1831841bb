//! `quorate quorum`: shows the quorum status.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let response = app.client.quorum().await?;
    app.out.show(&json::QuorumOutput::from(&response), |paint| text::quorum::quorum(&response, paint))?;
    let granted = response.quorum.is_some_and(|quorum| quorum.granted);
    if granted { Ok(()) } else { Err(Failure::NoQuorum) }
}
