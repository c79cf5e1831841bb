//! Looks up users and groups by name, in the local account files.
//!
//! This module reads the files itself. The system's library would load all modules that a machine has configured into
//! the runner, and may query servers. A service of a cluster should not depend on such servers anyway.

use std::{
    fs,
    os::unix::{fs::MetadataExt as _, process::CommandExt as _},
    path::{Path, PathBuf},
    process::Command,
};

use crate::refusal::Refusal;

/// The user and groups that a service runs as.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Account {
    pub user: Option<u32>,
    pub group: Option<u32>,
    pub home: Option<PathBuf>,
    /// The supplementary groups of the user.
    pub groups: Vec<u32>,
}

impl Account {
    /// Returns the account of a user, with the user's own group unless another group is named.
    pub(crate) fn of(user_name: Option<&str>, group_name: Option<&str>) -> Result<Self, Refusal> {
        let read = |path: &str| {
            fs::read(path)
                .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
                .map_err(|why| Refusal::System(format!("{path}: {why}")))
        };
        let mut account = Self::default();
        if let Some(name) = user_name {
            account = user(&read("/etc/passwd")?, name).ok_or_else(|| Refusal::UnknownUser(name.to_owned()))?;
            account.groups = groups_of(&read("/etc/group").unwrap_or_default(), name);
        }
        if let Some(name) = group_name {
            let id = group(&read("/etc/group")?, name).ok_or_else(|| Refusal::UnknownGroup(name.to_owned()))?;
            account.group = Some(id);
        }
        Ok(account)
    }

    /// Sets the user and the group of a command.
    pub(crate) fn apply(&self, command: &mut Command) {
        if let Some(group) = self.group {
            command.gid(group);
        }
        if let Some(user) = self.user {
            command.uid(user);
        }
    }
}

/// `name:password:uid:gid:comment:home:shell`
fn user(passwd: &str, name: &str) -> Option<Account> {
    let fields = line(passwd, name)?;
    let (user, group) = (fields.get(2)?.parse().ok()?, fields.get(3)?.parse().ok()?);
    Some(Account { user: Some(user), group: Some(group), home: fields.get(5).map(PathBuf::from), groups: Vec::new() })
}

/// `name:password:gid:members`
fn group(groups: &str, name: &str) -> Option<u32> {
    line(groups, name)?.get(2)?.parse().ok()
}

/// Returns the groups that list a user as a member.
fn groups_of(groups: &str, user: &str) -> Vec<u32> {
    let id = |line: &str| {
        let mut fields = line.split(':').skip(2);
        let id = fields.next()?.parse().ok()?;
        fields.next()?.split(',').any(|member| member.trim() == user).then_some(id)
    };
    groups.lines().filter(|line| !line.trim_start().starts_with('#')).filter_map(id).collect()
}

fn line<'a>(file: &'a str, name: &str) -> Option<Vec<&'a str>> {
    file.lines().map(|line| line.split(':').collect::<Vec<_>>()).find(|fields| fields.first() == Some(&name))
}

/// Returns the id of a local user.
#[must_use]
pub fn user_id(name: &str) -> Option<u32> {
    Account::of(Some(name), None).ok()?.user
}

/// Returns an explanation if a user cannot reach the contents of a folder because an ancestor denies access. All users
/// may traverse the folder itself.
#[must_use]
pub fn kept_out(folder: &Path, user: &str) -> Option<String> {
    let account = Account::of(Some(user), None).ok().filter(|account| account.user != Some(0))?;
    let closed = |above: &&Path| {
        fs::metadata(above).is_ok_and(|about| {
            let mine = if Some(about.uid()) == account.user {
                0o100
            } else if Some(about.gid()) == account.group || account.groups.contains(&about.gid()) {
                0o010
            } else {
                0o001
            };
            about.mode() & mine == 0
        })
    };
    let above = folder.ancestors().skip(1).filter(|above| !above.as_os_str().is_empty()).find(closed)?;
    Some(format!("user {user} cannot pass through {}, so it cannot reach its NOTIFY_SOCKET", above.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_whole() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/srv/web:/sbin/nologin\n";
        let web = Account { user: Some(33), group: Some(34), home: Some("/srv/web".into()), groups: vec![] };
        assert_eq!(user(passwd, "web"), Some(web));
        assert_eq!(user(passwd, "we"), None);
        assert_eq!(group("a:x:1:\nweb:x:34:web,root\n", "web"), Some(34));
        assert_eq!(groups_of("a:x:1:webs\nb:x:2:root,web\n#c:x:3:web\nweb:x:4:\n", "web"), [2]);
        assert_eq!(group("broken\n", "broken"), None);
    }
}
