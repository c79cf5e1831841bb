//! `quorate value lease`: manages the leases of durable values.

use crate::app::App;
use crate::args::values::LeaseAction;
use crate::failure::Failure;
use crate::formatting::plural;
use crate::json;
use crate::text::values as text;

pub async fn run(mut app: App, action: LeaseAction) -> Result<(), Failure> {
    let (header, lease) = match action {
        LeaseAction::Grant { ttl } => {
            app.client.grant_lease(ttl).await.map(|response| (response.header, response.lease))?
        }
        LeaseAction::Renew { id } => {
            app.client.renew_lease(id).await.map(|response| (response.header, response.lease))?
        }
        LeaseAction::Show { id } => app.client.lease(id).await.map(|response| (response.header, response.lease))?,
        LeaseAction::Revoke { id } => {
            let revocation = app.client.revoke_lease(id).await?;
            let text = format!("lease {id} revoked, {} deleted", plural(revocation.deleted as usize, "value"));
            return app
                .report(&json::ChangedValues::new(revocation.header, revocation.revision, revocation.deleted), &text);
        }
    };
    let lease = lease.unwrap_or_default();
    // Scripts keep the id in a variable.
    let text = if matches!(action, LeaseAction::Grant { .. }) { lease.id.to_string() } else { text::lease(&lease) };
    app.report(&json::Lease::new(header, &lease), &text)
}
