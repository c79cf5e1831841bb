//! `quorate members`: lists the members of the current view, or runs a command at each change.

mod cursor_file;
mod hook;

use crate::app::App;
use crate::args::MembersArgs;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App, args: MembersArgs) -> Result<(), Failure> {
    if let Some(file) = args.cursor_file {
        return hook::run(&app, file, &args.command).await;
    }
    let response = app.client.view().await?;
    Ok(app.out.show(&json::Members::from(&response), |paint| text::members::members(&response, paint))?)
}
