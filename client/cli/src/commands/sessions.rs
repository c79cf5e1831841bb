//! `quorate sessions`: lists sessions.

use super::free::end_session;
use crate::app::App;
use crate::args::SessionsArgs;
use crate::failure::Failure;
use crate::{json, text};

pub async fn run(mut app: App, args: SessionsArgs) -> Result<(), Failure> {
    if let Some(change) = args.change {
        return end_session(app, change).await;
    }
    let response = app.client.sessions_with(args.lookup.options()).await;
    let response = response.map_err(|error| Failure::of_read(error, args.lookup.local))?;
    app.note_filtered(response.header.as_ref());
    Ok(app.out.show(&json::Sessions::from(&response), |paint| text::coordination::sessions(&response, paint))?)
}
