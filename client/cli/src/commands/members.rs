//! `quorate members`: lists the members of the current view.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let answer = app.client.view().await?;
    Ok(app.out.show(&json::Members::from(&answer), |paint| text::members::members(&answer, paint))?)
}
