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

/// A change of one account. The error says why it is not possible.
type Edit = fn(&mut Rules, &GrantArgs) -> Result<(), String>;

pub async fn run(mut app: App, args: &GrantArgs, edit: Edit) -> Result<(), Failure> {
    let response = change(&app.client, args, edit).await?;
    super::access::report_changes(&mut app, response, false)
}

/// Reads the rules, edits them, and applies them unless they have changed meanwhile.
pub(super) async fn change(
    client: &Client,
    args: &GrantArgs,
    edit: Edit,
) -> Result<v1::ApplyAccessRulesResponse, Failure> {
    let start = Instant::now();
    loop {
        let current = client.access().await?;
        let mut rules = Rules::from(current.rules.unwrap_or_default());
        edit(&mut rules, args).map_err(Failure::NotFound)?;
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
