//! `quorate node`: manages the invitations and keys of nodes.

use crate::app::App;
use crate::args::NodeAction;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::{json, text};

pub async fn run(mut app: App, action: NodeAction) -> Result<(), Failure> {
    match action {
        NodeAction::Invite { node, ttl } => {
            crate::files::private_stdout()?;
            let response = app.client.invite_node(&node, ttl).await?;
            // Standard output has only the invitation, so that it can be piped.
            app.report(&json::InviteOutput::new(&node, &response), &escape(&response.invitation))?;
            if !app.out.is_json() {
                let ttl = humantime::format_duration(ttl);
                eprintln!("This secret admits one machine within {ttl}. On {node}, run: quorated join INVITATION");
            }
            Ok(())
        }
        NodeAction::Uninvite { node } => {
            let response = app.client.cancel_invitation(&node).await?;
            let text = if response.cancelled {
                format!("the invitation of {node} is cancelled")
            } else {
                format!("{node} has no open invitation")
            };
            app.report(&json::UninviteOutput::new(&node, &response), &text)
        }
        NodeAction::Ca => {
            let certificate = app.client.admission().await?.authority_certificate;
            if certificate.is_empty() {
                let text = "the leader has not told the certificate: it is fetching the key of the CA";
                return Err(Failure::NotFound(text.to_owned()));
            }
            Ok(app.out.show(&serde_json::json!({ "certificate": certificate }), |_| certificate.clone())?)
        }
        NodeAction::Keys => {
            let response = app.client.admission().await?;
            Ok(app.out.show(&json::NodeKeys::from(&response), |paint| text::admission::keys(&response, paint))?)
        }
    }
}
