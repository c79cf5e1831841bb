//! Callers, access rules, keys and refusals as text.

use quorate::v1;

use crate::formatting::{enum_name, escape, or_dash, plural, time_or_dash};
use crate::output::{Paint, Tone};
use crate::rules::Rules;

fn table<const N: usize>(header: [&str; N], rows: impl Iterator<Item = [String; N]>, paint: Paint) -> String {
    paint.plain_table(header, rows.map(|row| row.map(|text| or_dash(&text))))
}

/// Formats a caller on one line.
pub fn caller(v1::Caller { account, credential, address, node_name }: &v1::Caller) -> String {
    let name = match (account.as_str(), credential.strip_prefix("os:")) {
        _ if credential.is_empty() => account.clone(),
        ("anonymous", Some(user)) => format!("OS user {user} (no account)"),
        ("anonymous", None) => format!("{credential} (no account)"),
        _ => format!("{account} ({credential})"),
    };
    let address = if address.is_empty() { String::new() } else { format!(" from {address}") };
    escape(&format!("by {name}{address} at {node_name}"))
}

/// Refused calls, without their caller.
pub fn refusal(refusal: &v1::Refusal, paint: Paint) -> String {
    format!(
        "{}  {}: {}",
        paint.text("refused", Tone::Bad),
        plural(refusal.count as usize, "call"),
        escape(&refusal.text)
    )
}

pub fn whoami(response: &v1::GetCallerResponse) -> String {
    let rows = [
        ("Account", response.caller.clone().unwrap_or_default().account),
        ("Shows", response.shows.join(", ")),
        ("Groups", response.groups.join(", ")),
        ("May", response.may.join(", ")),
        ("Mode", mode(response.mode)),
    ];
    let rows = rows.into_iter().chain(response.expire_time.as_ref().map(|end| ("Expires", time_or_dash(Some(end)))));
    rows.map(|(name, value)| format!("{name:<9}{}\n", escape(&or_dash(&value)))).collect()
}

/// Formats an access mode with its meaning.
pub fn mode(mode: i32) -> String {
    match v1::AccessMode::try_from(mode) {
        Ok(v1::AccessMode::Open) => "open: everybody may do everything".to_owned(),
        _ => enum_name::<v1::AccessMode>(mode),
    }
}

pub fn state(response: &v1::GetAccessResponse, paint: Paint) -> String {
    let v1::AccessRules { accounts, spaces } = response.rules.clone().unwrap_or_default();
    let mode = mode(response.mode);
    let mut parts = vec![format!("Mode      {mode}\nRevision  {}\n", response.revision)];
    if !accounts.is_empty() {
        let rows = accounts
            .into_iter()
            .map(|entry| [entry.name, entry.shows.join(", "), entry.groups.join(", "), entry.may.join(", ")]);
        parts.push(table(["ACCOUNT", "SHOWS", "GROUPS", "MAY"], rows, paint));
    }
    if !spaces.is_empty() {
        let rows = spaces
            .into_iter()
            .map(|entry| [entry.path, entry.owner, entry.group, enum_name::<v1::SpaceAccess>(entry.others)]);
        parts.push(table(["SPACE", "OWNER", "GROUP", "OTHERS"], rows, paint));
    }
    parts.extend((!response.keys.is_empty()).then(|| keys(&response.keys, paint)));
    parts.join("\n")
}

pub fn keys(keys: &[v1::AccessKey], paint: Paint) -> String {
    let end =
        |key: &v1::AccessKey| if key.disabled { "disabled".to_owned() } else { time_or_dash(key.expire_time.as_ref()) };
    let rows = keys.iter().map(|key| [key.key_id.clone(), key.account.clone(), end(key)]);
    table(["KEY", "ACCOUNT", "EXPIRES"], rows, paint)
}

/// Describes the calls that a report covers.
fn coverage(response: &v1::GetAccessReportResponse) -> Vec<String> {
    let mut notes = vec![format!("The report covers calls since {}.", time_or_dash(response.since_time.as_ref()))];
    notes.extend(
        response
            .silent_nodes
            .iter()
            .map(|name| format!("The calls at {} are missing: it did not answer.", escape(name))),
    );
    notes.extend(response.truncated.then(|| "Some calls are missing: there were too many kinds of them.".to_owned()));
    notes
}

pub fn report(response: &v1::GetAccessReportResponse, paint: Paint) -> String {
    let rows = response.refused.iter().cloned().map(|calls| {
        let v1::Caller { account, credential, address, node_name } = calls.caller.unwrap_or_default();
        let method = calls.method.rsplit('/').next().unwrap_or_default().to_owned();
        [account, credential, address, node_name, method, calls.lacks, calls.count.to_string()]
    });
    let calls = match response.refused.is_empty() {
        true => "The rules allow all calls.\n".to_owned(),
        false => table(["ACCOUNT", "CREDENTIAL", "FROM", "NODE", "METHOD", "LACKS", "CALLS"], rows, paint),
    };
    format!("{calls}{}\n", coverage(response).join("\n"))
}

pub fn draft(response: &v1::GetAccessReportResponse) -> String {
    format!(
        "# A draft: it grants every right that a caller has tried to use, except define:USER and access to spaces. Review it.\n# {}\n\n{}",
        coverage(response).join("\n# "),
        Rules::from(response.draft.clone().unwrap_or_default()).to_toml()
    )
}
