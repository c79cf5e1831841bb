//! `quorate members`: lists the members of the current view.

use crate::app::App;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App) -> Result<(), Failure> {
    let response = app.client.view().await?;
    Ok(app.out.show(&json::Members::from(&response), |paint| text::members::members(&response, paint))?)
}
