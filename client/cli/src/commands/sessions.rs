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
    let answer = app.client.sessions().await?;
    app.note_filtered(answer.header.as_ref());
    Ok(app.out.show(&json::Sessions::from(&answer), |paint| text::coordination::sessions(&answer, paint))?)
}
