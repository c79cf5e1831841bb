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
        let mut account = Self::default();
        if let Some(name) = user_name {
            account = find_user(&read("/etc/passwd")?, name).ok_or_else(|| Refusal::UnknownUser(name.to_owned()))?;
            account.groups = groups_of(&read("/etc/group").unwrap_or_default(), name);
        }
        if let Some(name) = group_name {
            let id = find_group(&read("/etc/group")?, name).ok_or_else(|| Refusal::UnknownGroup(name.to_owned()))?;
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

fn read(path: &str) -> Result<String, Refusal> {
    let bytes = fs::read(path).map_err(|error| Refusal::System(format!("{path}: {error}")))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// `name:password:uid:gid:comment:home:shell`
fn find_user(passwd: &str, name: &str) -> Option<Account> {
    let fields = find_fields(passwd, 0, name)?;
    let (user, group) = (fields.get(2)?.parse().ok()?, fields.get(3)?.parse().ok()?);
    Some(Account { user: Some(user), group: Some(group), home: fields.get(5).map(PathBuf::from), groups: Vec::new() })
}

/// `name:password:gid:members`
fn find_group(groups: &str, name: &str) -> Option<u32> {
    find_fields(groups, 0, name)?.get(2)?.parse().ok()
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

/// Returns the fields of the first line that has this value in a column.
fn find_fields<'a>(file: &'a str, column: usize, value: &str) -> Option<Vec<&'a str>> {
    file.lines().map(|line| line.split(':').collect::<Vec<_>>()).find(|fields| fields.get(column) == Some(&value))
}

/// Returns the id of a local user.
#[must_use]
pub fn user_id(name: &str) -> Option<u32> {
    Account::of(Some(name), None).ok()?.user
}

/// Returns the name of a local user.
#[must_use]
pub fn user_name(id: u32) -> Option<String> {
    Some(find_fields(&read("/etc/passwd").ok()?, 2, &id.to_string())?[0].to_owned())
}

/// Returns whether a local user is in a local group, as its own or as a further one.
#[must_use]
pub fn is_in_group(user: &str, group: &str) -> bool {
    let Some(id) = Account::of(None, Some(group)).ok().and_then(|account| account.group) else { return false };
    Account::of(Some(user), None).is_ok_and(|account| account.group == Some(id) || account.groups.contains(&id))
}

/// Returns an explanation if a user cannot reach the contents of a folder because an ancestor denies access. All users
/// may traverse the folder itself.
#[must_use]
pub fn traversal_error(folder: &Path, user: &str) -> Option<String> {
    let account = Account::of(Some(user), None).ok().filter(|account| account.user != Some(0))?;
    let denies_access = |ancestor: &&Path| {
        fs::metadata(ancestor).is_ok_and(|metadata| {
            let execute_bit = if Some(metadata.uid()) == account.user {
                0o100
            } else if Some(metadata.gid()) == account.group || account.groups.contains(&metadata.gid()) {
                0o010
            } else {
                0o001
            };
            metadata.mode() & execute_bit == 0
        })
    };
    let ancestor =
        folder.ancestors().skip(1).filter(|ancestor| !ancestor.as_os_str().is_empty()).find(denies_access)?;
    Some(format!("user {user} cannot pass through {}, so it cannot reach its NOTIFY_SOCKET", ancestor.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookup_matches_whole_names() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/srv/web:/sbin/nologin\n";
        let web = Account { user: Some(33), group: Some(34), home: Some("/srv/web".into()), groups: vec![] };
        assert_eq!(find_user(passwd, "web"), Some(web));
        assert_eq!(find_user(passwd, "we"), None);
        assert_eq!(find_group("a:x:1:\nweb:x:34:web,root\n", "web"), Some(34));
        assert_eq!(groups_of("a:x:1:webs\nb:x:2:root,web\n#c:x:3:web\nweb:x:4:\n", "web"), [2]);
        assert_eq!(find_group("broken\n", "broken"), None);
    }

    #[test]
    fn user_is_found_by_name_and_by_id() {
        assert_eq!((user_id("root"), user_name(0).as_deref(), user_name(u32::MAX)), (Some(0), Some("root"), None));
        assert_eq!(
            [("root", "root"), ("nobody", "root"), ("root", "no such")].map(|(user, group)| is_in_group(user, group)),
            [true, false, false]
        );
    }
}
