//! Names the command that gives a refused caller what it lacks.

use quorate_core::access::{ANONYMOUS, AccessState, Need, Right, Subject};

/// Returns the end of the refusal's text, with its separator. It is empty if no command helps.
pub(super) fn hint(rules: &AccessState, subject: &Subject, unmet: &Need, upper_level: Option<&str>) -> String {
    let access =
        upper_level.map_or_else(|| "quorate access".to_owned(), |level| format!("quorate --at {level} access"));
    let who = if *subject.account == *ANONYMOUS { &subject.credential } else { &subject.account };
    let right = match unmet {
        Need::Key | Need::Session(_) => return String::new(),
        Need::Right(right) => right.to_string(),
        Need::Members => Right::See.to_string(),
        Need::AnyOperate => Right::Operate.to_string(),
        Need::AnyDefine => "define:USER".to_owned(),
        Need::Path(path, _)
            if let Some(space) = rules.rules.spaces.get(path)
                && !who.is_empty() =>
        {
            let (owner, others, who) = (&space.owner, space.others, quoted(who));
            let grant = format!("{access} grant {who}{} --group", default_rights(rules, subject, ""));
            return match space.group.as_str() {
                "" => with_command(&format!(
                    "{access} space set {} --owner {owner} --others {others} --group GROUP && sudo {grant} GROUP",
                    quoted(path.as_str())
                )),
                group => with_command(&format!("{grant} {group}")),
            };
        }
        Need::Path(..) | Need::Prefix(_) | Need::SeeAll(_) | Need::UseAll(_) | Need::Output(_)
            if let Some(own) = rules.own_path(subject) =>
        {
            return format!(
                "; its own paths are below {own}{}",
                with_command(&format!("{access} grant {who} see use"))
            );
        }
        Need::Path(..) | Need::Prefix(_) | Need::SeeAll(_) | Need::UseAll(_) | Need::Output(_) => {
            Right::Root.to_string()
        }
        Need::Enclosing(_) | Need::Service(_) => Right::Root.to_string(),
    };
    if who.is_empty() {
        return with_command(&format!("{access} certificate create NAME NAME.pem --may {right}"));
    }
    if subject.weak && right == Right::Root.to_string() {
        let grant = with_command(&format!("{access} grant {} root", quoted(who)));
        return format!("; that counts only on the agent's Unix socket, or with a key{grant}");
    }
    with_command(&format!("{access} grant {}{} {right}", quoted(who), default_rights(rules, subject, &right)))
}

/// The rights that the caller has only while it has no account, other than `except`. Each follows a space.
fn default_rights(rules: &AccessState, subject: &Subject, except: &str) -> String {
    let has_defaults = subject.is_in_group || rules.own_path(subject).is_some();
    ["see", "use"].into_iter().filter(|right| has_defaults && *right != except).flat_map(|right| [" ", right]).collect()
}

fn with_command(command: &str) -> String {
    format!("; to allow it, run on a member: sudo {command}")
}

/// Quotes a word for a shell. The caller chooses the names in its certificate, and root pastes the command.
fn quoted(word: &str) -> String {
    shlex::try_quote(word).map_or_else(|_| "NAME".to_owned(), Into::into)
}
