//! `quorate access`: manages access rules and keys.

use std::path::Path;

use quorate::v1::{self, AccessMode};
use serde_json::json;

use crate::app::App;
use crate::args::{AccessAction, KeyAction, SpaceAction};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json::access as json;
use crate::rules::{self, Rules};
use crate::text::access as text;

pub async fn run(mut app: App, action: Option<AccessAction>) -> Result<(), Failure> {
    let Some(action) = action else {
        let response = app.client.access().await?;
        return Ok(app.out.show(&json::state(&response), |paint| text::state(&response, paint))?);
    };
    match action {
        AccessAction::Whoami => {
            let response = app.client.caller().await?;
            Ok(app.out.show(&json::whoami(&response), |_| text::whoami(&response))?)
        }
        AccessAction::Rules => {
            let response = app.client.access().await?;
            let rules = Rules::from(response.rules.clone().unwrap_or_default());
            app.out.show(&json::state(&response), |_| {
                format!("# Revision {}\n\n{}", response.revision, rules.to_toml())
            })?;
            Failure::if_stale(response.header.as_ref())
        }
        AccessAction::Report { as_rules } => {
            let response = app.client.access_report().await?;
            Ok(app.out.show(&json::report(&response), |paint| {
                if as_rules { text::draft(&response) } else { text::report(&response, paint) }
            })?)
        }
        AccessAction::Apply { file, dry_run, expected_revision, yes } => {
            let rules = Some(read_rules(&file)?.into());
            apply(app, v1::ApplyAccessRulesRequest { rules, dry_run, expected_revision }, yes).await
        }
        AccessAction::Grant(args) => super::grant::grant(app, &args).await,
        AccessAction::Revoke(args) => super::grant::revoke(app, &args).await,
        AccessAction::Enforce => set_mode(app, AccessMode::Enforced).await,
        AccessAction::Open => set_mode(app, AccessMode::Open).await,
        AccessAction::Confirm => {
            let response = app.client.confirm_access_mode().await?;
            app.report(&json::mode(response.revision, AccessMode::Enforced.into()), "The rules stay enforced")
        }
        AccessAction::Why { account, method, path } => {
            let request = v1::ExplainAccessRequest { account, method, path: path.unwrap_or_default() };
            let v1::ExplainAccessResponse { allowed, reasons, .. } = app.client.explain_access(request).await?;
            let lines = format_lines(&reasons) + if allowed { "Allowed" } else { "Refused" };
            app.report(&json!({ "allowed": allowed, "reasons": reasons }), &lines)?;
            if allowed { Ok(()) } else { Err(Failure::NotAllowed) }
        }
        AccessAction::Key(action) => run_key(app, action).await,
        AccessAction::Certificate(action) => super::certificate::run(app, action).await,
        AccessAction::Space(action) => run_space(app, action).await,
    }
}

fn format_lines(lines: &[String]) -> String {
    lines.iter().map(|line| escape(line) + "\n").collect()
}

fn read_rules(file: &Path) -> Result<Rules, Failure> {
    let rules =
        crate::definition::read_text(file).map_err(|error| error.to_string()).and_then(|text| Rules::parse(&text));
    rules.map_err(|error| crate::files::unusable(file, error))
}

/// Applies access rules, and asks before a removal: the file may be wrong, or lack spaces that their owners have added.
async fn apply(mut app: App, mut request: v1::ApplyAccessRulesRequest, yes: bool) -> Result<(), Failure> {
    let dry_run = request.dry_run;
    if !dry_run && !yes {
        let plan =
            app.client.apply_access_rules(v1::ApplyAccessRulesRequest { dry_run: true, ..request.clone() }).await?;
        let removed: Vec<_> = plan.changes.iter().filter_map(|change| change.strip_suffix(" removed")).collect();
        confirm(&escape(&format!("This removes {}.", removed.join(", "))), removed.is_empty())?;
        request.expected_revision = Some(plan.revision);
    }
    let response = app.client.apply_access_rules(request).await?;
    report_changes(&mut app, response, dry_run)
}

/// Prints the result of a change of the rules.
pub(super) fn report_changes(
    app: &mut App,
    response: v1::ApplyAccessRulesResponse,
    dry_run: bool,
) -> Result<(), Failure> {
    let v1::ApplyAccessRulesResponse { revision, changes, .. } = response;
    let summary = match (changes.is_empty(), dry_run) {
        (true, _) => "Nothing to change".to_owned(),
        (false, true) => "Nothing was changed: this is a dry run".to_owned(),
        (false, false) => format!("Applied as revision {revision}"),
    };
    app.report(
        &json!({ "revision": revision, "changes": changes, "applied": !dry_run }),
        &(format_lines(&changes) + &summary),
    )
}

async fn set_mode(mut app: App, mode: AccessMode) -> Result<(), Failure> {
    let v1::SetAccessModeResponse { mut revision, mode, trial_end_time, .. } =
        app.client.set_access_mode(mode, None).await?;
    // During an upgrade, an agent of the previous release would return to the mode before.
    if trial_end_time.is_some() {
        revision = app.client.confirm_access_mode().await?.revision;
    }
    app.report(&json::mode(revision, mode), &format!("The mode is {}", text::mode(mode)))
}

/// The history shows a key as `key:ID`.
fn key_id(argument: &str) -> &str {
    argument.strip_prefix("key:").unwrap_or(argument)
}

async fn run_key(mut app: App, action: KeyAction) -> Result<(), Failure> {
    match action {
        KeyAction::Create { account, ttl } => {
            crate::files::private_stdout()?;
            let response = app.client.create_access_key(&account, ttl).await?;
            app.report(
                &json!({ "key": response.key.as_ref().map(json::key), "secret": response.secret }),
                &response.secret,
            )
        }
        KeyAction::List => {
            let response = app.client.access().await?;
            Ok(app.out.show(&json::state(&response), |paint| text::keys(&response.keys, paint))?)
        }
        KeyAction::Enable { ids } => {
            let ids: Vec<&str> = ids.iter().map(|id| key_id(id)).collect();
            let keys = app.client.enable_access_keys(&ids).await?.keys;
            let json = json!({ "keys": keys.iter().map(json::key).collect::<Vec<_>>() });
            Ok(app.out.show(&json, |paint| text::keys(&keys, paint))?)
        }
        KeyAction::Revoke { id } => {
            let id = key_id(&id);
            match app.client.revoke_access_key(id).await?.revoked {
                true => app.report(&json!({ "key_id": id }), &format!("Revoked key {id}")),
                // The argument may be a secret.
                false => {
                    Err(Failure::NotFound("there is no key with this id: see `quorate access key list`".to_owned()))
                }
            }
        }
    }
}

async fn run_space(mut app: App, action: SpaceAction) -> Result<(), Failure> {
    let (space, remove) = match action {
        SpaceAction::Set { path, owner, group, others } => (rules::space_message(path, owner, group, others), false),
        SpaceAction::Remove { path } => (v1::Space { path, ..v1::Space::default() }, true),
    };
    let text = format!("{} space {}", if remove { "Removed" } else { "Set" }, escape(&space.path));
    let response = app.client.set_space(v1::SetSpaceRequest { space: Some(space), remove }).await?;
    app.report(&json!({ "revision": response.revision }), &text)
}
