//! `quorate access`: manages access rules and keys.

use std::path::Path;
use std::time::Duration;

use quorate::v1::{self, AccessMode};
use serde_json::json;

use crate::app::App;
use crate::args::{AccessAction, KeyAction, SpaceAction};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::access as json;
use crate::rules::{self, Rules};
use crate::text::access as text;
use crate::words::clean;

pub async fn run(mut app: App, action: Option<AccessAction>) -> Result<(), Failure> {
    let Some(action) = action else {
        let answer = app.client.access().await?;
        return Ok(app.out.show(&json::state(&answer), |paint| text::state(&answer, paint))?);
    };
    match action {
        AccessAction::Whoami => {
            let answer = app.client.caller().await?;
            Ok(app.out.show(&json::whoami(&answer), |_| text::whoami(&answer))?)
        }
        AccessAction::Rules => {
            let answer = app.client.access().await?;
            let rules = Rules::from(answer.rules.clone().unwrap_or_default());
            Ok(app
                .out
                .show(&json::state(&answer), |_| format!("# Revision {}\n\n{}", answer.revision, rules.to_toml()))?)
        }
        AccessAction::Report { as_rules } => {
            let answer = app.client.access_report().await?;
            Ok(app.out.show(&json::report(&answer), |paint| {
                if as_rules { text::draft(&answer) } else { text::report(&answer, paint) }
            })?)
        }
        AccessAction::Apply { file, dry_run, expected_revision, yes } => {
            let rules = Some(read(&file)?.into());
            apply(app, v1::ApplyAccessRulesRequest { rules, dry_run, expected_revision }, yes).await
        }
        AccessAction::Enforce { trial } => set_mode(app, AccessMode::Enforced, Some(trial)).await,
        AccessAction::Guard => set_mode(app, AccessMode::Guarded, None).await,
        AccessAction::Open => set_mode(app, AccessMode::Open, None).await,
        AccessAction::Confirm => {
            let answer = app.client.confirm_access_mode().await?;
            app.report(&json::mode(answer.revision, AccessMode::Enforced.into(), None), "The rules stay enforced")
        }
        AccessAction::Why { account, method, path } => {
            let request = v1::ExplainAccessRequest { account, method, path: path.unwrap_or_default() };
            let v1::ExplainAccessResponse { allowed, reasons, .. } = app.client.explain_access(request).await?;
            let lines = listed(&reasons) + if allowed { "Allowed" } else { "Refused" };
            app.report(&json!({ "allowed": allowed, "reasons": reasons }), &lines)?;
            if allowed { Ok(()) } else { Err(Failure::NotAllowed) }
        }
        AccessAction::Key(action) => key(app, action).await,
        AccessAction::Certificate(action) => super::certificate::run(app, action).await,
        AccessAction::Space(action) => space(app, action).await,
    }
}

fn listed(lines: &[String]) -> String {
    lines.iter().map(|line| clean(line) + "\n").collect()
}

fn read(file: &Path) -> Result<Rules, Failure> {
    let rules = crate::definition::text(file).map_err(|why| why.to_string()).and_then(|text| Rules::parse(&text));
    rules.map_err(|why| crate::files::unusable(file, why))
}

/// Applies access rules, and asks before a removal: the file may be wrong, or lack spaces that their owners have added.
async fn apply(mut app: App, mut request: v1::ApplyAccessRulesRequest, yes: bool) -> Result<(), Failure> {
    let dry_run = request.dry_run;
    if !dry_run && !yes {
        let plan =
            app.client.apply_access_rules(v1::ApplyAccessRulesRequest { dry_run: true, ..request.clone() }).await?;
        let removed: Vec<_> = plan.changes.iter().filter_map(|change| change.strip_suffix(" removed")).collect();
        confirm(&clean(&format!("This removes {}.", removed.join(", "))), removed.is_empty())?;
        request.expected_revision = Some(plan.revision);
    }
    let v1::ApplyAccessRulesResponse { revision, changes, .. } = app.client.apply_access_rules(request).await?;
    let end = match (changes.is_empty(), dry_run) {
        (true, _) => "Nothing to change".to_owned(),
        (false, true) => "Nothing was changed: this is a dry run".to_owned(),
        (false, false) => format!("Applied as revision {revision}"),
    };
    app.report(&json!({ "revision": revision, "changes": changes, "applied": !dry_run }), &(listed(&changes) + &end))
}

async fn set_mode(mut app: App, mode: AccessMode, trial: Option<Duration>) -> Result<(), Failure> {
    let answer = app.client.set_access_mode(mode, trial).await?;
    let end = answer.trial_end_time.as_ref();
    let note = if answer.mode() == mode { "" } else { " (access.mode in the configuration of this agent)" };
    app.report(
        &json::mode(answer.revision, answer.mode, end),
        &format!("The mode is {}{note}", text::mode(answer.mode, end)),
    )
}

async fn key(mut app: App, action: KeyAction) -> Result<(), Failure> {
    match action {
        KeyAction::Create { account, ttl } => {
            crate::files::private_stdout()?;
            let answer = app.client.create_access_key(&account, ttl).await?;
            app.report(&json!({ "key": answer.key.as_ref().map(json::key), "secret": answer.secret }), &answer.secret)
        }
        KeyAction::List => {
            let answer = app.client.access().await?;
            Ok(app.out.show(&json::state(&answer), |paint| text::keys(&answer.keys, paint))?)
        }
        KeyAction::Revoke { id } => {
            let id = id.strip_prefix("key:").unwrap_or(&id);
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

async fn space(mut app: App, action: SpaceAction) -> Result<(), Failure> {
    let (space, remove) = match action {
        SpaceAction::Set { path, owner, group, others } => (rules::space(path, owner, group, others), false),
        SpaceAction::Remove { path } => (v1::Space { path, ..v1::Space::default() }, true),
    };
    let text = format!("{} space {}", if remove { "Removed" } else { "Set" }, clean(&space.path));
    let answer = app.client.set_space(v1::SetSpaceRequest { space: Some(space), remove }).await?;
    app.report(&json!({ "revision": answer.revision }), &text)
}
