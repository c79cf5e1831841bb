//! `quorate quorum`: shows the quorum status.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let answer = app.client.quorum().await?;
    app.out.show(&json::QuorumAnswer::from(&answer), |paint| text::quorum::quorum(&answer, paint))?;
    let granted = answer.quorum.is_some_and(|quorum| quorum.granted);
    if granted { Ok(()) } else { Err(Failure::NoQuorum) }
}
