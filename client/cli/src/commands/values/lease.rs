//! `quorate value lease`: manages the leases of durable values.

use crate::app::App;
use crate::args::values::LeaseAction;
use crate::failure::Failure;
use crate::json;
use crate::text::values as text;
use crate::words::count;

pub async fn run(mut app: App, action: LeaseAction) -> Result<(), Failure> {
    let (header, lease) = match action {
        LeaseAction::Grant { ttl } => app.client.grant_lease(ttl).await.map(|it| (it.header, it.lease))?,
        LeaseAction::Renew { id } => app.client.renew_lease(id).await.map(|it| (it.header, it.lease))?,
        LeaseAction::Show { id } => app.client.lease(id).await.map(|it| (it.header, it.lease))?,
        LeaseAction::Revoke { id } => {
            let made = app.client.revoke_lease(id).await?;
            let text = format!("lease {id} revoked, {} deleted", count(made.deleted as usize, "value"));
            return app.report(&json::ChangedValues::new(made.header, made.revision, made.deleted), &text);
        }
    };
    let lease = lease.unwrap_or_default();
    // Scripts keep the id in a variable.
    let text = if matches!(action, LeaseAction::Grant { .. }) { lease.id.to_string() } else { text::lease(&lease) };
    app.report(&json::Lease::new(header, &lease), &text)
}
