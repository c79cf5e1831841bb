//! `quorate access grant` and `revoke`: change one account, and leave the other rules as they are.

use std::time::Duration;

use quorate::{Client, Reason, v1};
use tokio::time::{Instant, sleep};

use crate::app::App;
use crate::args::GrantArgs;
use crate::failure::Failure;
use crate::rules::Rules;

/// Time for which a change is repeated while other clients change the rules.
const CONFLICT_TIMEOUT: Duration = Duration::from_secs(30);
/// Longest pause between two attempts.
const MAX_PAUSE: Duration = Duration::from_millis(200);

pub async fn grant(mut app: App, args: &GrantArgs) -> Result<(), Failure> {
    let GrantArgs { who, rights, .. } = args;
    let is_granted = |right: &str| rights.iter().any(|granted| granted == right);
    let loses_defaults =
        !(is_granted("see") && is_granted("use") || is_granted("root")) && has_default_rights(&app.client, who).await?;
    let response = change(&app.client, |rules| {
        if loses_defaults && rules.account_of(who).is_none() {
            let text = format!(
                "{who:?} may see and use by default, and an account would replace that: add the rights see and use"
            );
            return Err(Failure::Usage(text));
        }
        rules.grant(args);
        Ok(())
    });
    let response = response.await?;
    super::access::report_changes(&mut app, response, false)
}

pub async fn revoke(mut app: App, args: &GrantArgs) -> Result<(), Failure> {
    let response = change(&app.client, |rules| rules.revoke(args).map_err(Failure::NotFound)).await?;
    super::access::report_changes(&mut app, response, false)
}

/// Whether a credential may use the cluster although not everybody may. The agent's owner does not count: its account is meant to limit it.
async fn has_default_rights(client: &Client, who: &str) -> Result<bool, Failure> {
    let may = async |account: &str, method: &str| {
        let request = v1::ExplainAccessRequest { account: account.into(), method: method.into(), path: String::new() };
        Ok::<_, Failure>(client.explain_access(request).await?.allowed)
    };
    Ok(who.contains(':')
        && may(who, "OpenSession").await?
        && !may("anonymous", "OpenSession").await?
        && !may(who, "Backup").await?)
}

/// Reads the rules, edits them, and applies them unless they have changed meanwhile.
pub(super) async fn change(
    client: &Client,
    edit: impl Fn(&mut Rules) -> Result<(), Failure>,
) -> Result<v1::ApplyAccessRulesResponse, Failure> {
    let start = Instant::now();
    loop {
        let current = client.access().await?;
        let mut rules = Rules::from(current.rules.unwrap_or_default());
        edit(&mut rules)?;
        let request = v1::ApplyAccessRulesRequest {
            rules: Some(rules.into()),
            dry_run: false,
            expected_revision: Some(current.revision),
        };
        match client.apply_access_rules(request).await {
            Err(error) if error.reason() == Some(&Reason::Conflict) && start.elapsed() < CONFLICT_TIMEOUT => {
                sleep(MAX_PAUSE.mul_f64(fastrand::f64())).await;
            }
            result => return Ok(result?),
        }
    }
}
