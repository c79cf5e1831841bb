//! Access rules as operators write them. The JSON output has the same shape.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use quorate::v1;
use serde::{Deserialize, Serialize};

use crate::args::GrantArgs;

/// All accounts and spaces.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Rules {
    accounts: BTreeMap<String, Account>,
    spaces: BTreeMap<String, Space>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Account {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    shows: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<String>,
    may: Vec<String>,
    limits: Option<Limits>,
}

/// A limit of 0 is rejected: a reader would take it for "nothing", and the API for "no limit".
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Limits {
    sessions: Limit<u32>,
    names: Limit<u32>,
    values: Limit<u32>,
    value_bytes: Limit<u64>,
    watches: Limit<u32>,
    requests_per_second: Limit<u32>,
}

type Limit<T> = Option<std::num::NonZero<T>>;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Space {
    owner: String,
    group: Option<String>,
    #[serde(default)]
    others: OthersAccess,
}

/// Access of other accounts to a space.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum OthersAccess {
    /// Neither read nor write
    #[default]
    Nothing,
    /// Read
    See,
    /// Read and write
    Use,
}

/// A space as a message.
pub fn space_message(path: String, owner: String, group: Option<String>, others: OthersAccess) -> v1::Space {
    let others = match others {
        OthersAccess::Nothing => v1::SpaceAccess::Nothing,
        OthersAccess::See => v1::SpaceAccess::See,
        OthersAccess::Use => v1::SpaceAccess::Use,
    };
    v1::Space { path, owner, group: group.unwrap_or_default(), others: others.into() }
}

impl Rules {
    /// Adds rights and groups to an account. A credential without an account gets one.
    pub fn grant(&mut self, GrantArgs { who, rights, groups }: &GrantArgs) {
        let name = self.account_of(who).unwrap_or_else(|| self.add_account(who));
        let account = self.accounts.entry(name).or_default();
        account.may.extend(rights.iter().cloned());
        account.groups.extend(groups.iter().cloned());
    }

    /// Makes an account with these rights. Never changes one: its rights are those of all its credentials.
    pub fn ensure_account(&mut self, name: &str, rights: &[String]) -> Result<(), String> {
        let account = self
            .accounts
            .entry(name.to_owned())
            .or_insert_with(|| Account { may: rights.to_vec(), ..Account::default() });
        if BTreeSet::from_iter(&account.may) == BTreeSet::from_iter(rights) {
            return Ok(());
        }
        Err(format!(
            "the account {name:?} exists with other rights ({}), which all its certificates have: choose another name, or leave --may out",
            account.may.join(", ")
        ))
    }

    /// Takes rights and groups from an account. One that it does not have is an error, since it may be mistyped.
    pub fn revoke(&mut self, GrantArgs { who, rights, groups }: &GrantArgs) -> Result<(), String> {
        let account = self.account_of(who).and_then(|name| self.accounts.get_mut(&name));
        let account = account.ok_or_else(|| format!("the rules have no account for {who:?}: see `quorate access`"))?;
        for (list, taken) in [(&mut account.may, rights), (&mut account.groups, groups)] {
            if let Some(missing) = taken.iter().find(|entry| !list.contains(entry)) {
                return Err(format!("the account of {who:?} does not have {missing:?}: see `quorate access`"));
            }
            list.retain(|entry| !taken.contains(entry));
        }
        Ok(())
    }

    /// Returns the account with this name or credential.
    pub fn account_of(&self, who: &str) -> Option<String> {
        let is_match =
            |(name, account): &(&String, &Account)| *name == who || account.shows.iter().any(|shown| shown == who);
        self.accounts.iter().find(is_match).map(|(name, _)| name.clone())
    }

    /// Adds an account without rights, and returns its name. That of a credential is its last part.
    fn add_account(&mut self, who: &str) -> String {
        if !who.contains(':') || who.starts_with("service:") {
            return who.to_owned();
        }
        let last = who.rsplit([':', '/']).next().unwrap_or_default();
        let base: String = last.chars().filter(|c| c.is_ascii_alphanumeric() || "._-@".contains(*c)).take(32).collect();
        // These two accounts exist without being listed.
        let is_free =
            |name: &String| !["", "anonymous", "root"].contains(&&**name) && !self.accounts.contains_key(name);
        let mut names = std::iter::once(base.clone()).chain((2_u32..).map(|number| format!("{base}-{number}")));
        let name = names.find(is_free).unwrap_or_default();
        self.accounts.insert(name.clone(), Account { shows: vec![who.to_owned()], ..Account::default() });
        name
    }

    /// Reads a file. The error names the line.
    pub fn parse(text: &str) -> Result<Self, String> {
        toml::from_str(text).map_err(|error| {
            format!(
                "line {}: {}",
                crate::formatting::line_number(text, error.span().unwrap_or_default().start),
                error.message()
            )
        })
    }

    /// The text of a file.
    pub fn to_toml(&self) -> String {
        // These types have nothing that TOML lacks.
        toml::to_string(self).unwrap_or_default()
    }
}

impl From<Rules> for v1::AccessRules {
    fn from(Rules { accounts, spaces }: Rules) -> Self {
        let accounts = accounts.into_iter().map(|(name, Account { shows, groups, may, limits })| {
            let limits = limits.map(|Limits { sessions, names, values, value_bytes, watches, requests_per_second }| {
                let [sessions, names, values, watches, requests_per_second] =
                    [sessions, names, values, watches, requests_per_second].map(|limit| limit.map_or(0, Into::into));
                v1::AccountLimits {
                    sessions,
                    names,
                    values,
                    value_bytes: value_bytes.map_or(0, Into::into),
                    watches,
                    requests_per_second,
                }
            });
            v1::Account { name, shows, groups, may, limits }
        });
        let spaces =
            spaces.into_iter().map(|(path, Space { owner, group, others })| space_message(path, owner, group, others));
        Self { accounts: accounts.collect(), spaces: spaces.collect() }
    }
}

impl From<v1::AccessRules> for Rules {
    fn from(v1::AccessRules { accounts, spaces }: v1::AccessRules) -> Self {
        let accounts = accounts.into_iter().map(|v1::Account { name, shows, groups, may, limits }| {
            let limits = limits.filter(|limits| *limits != v1::AccountLimits::default()).map(|limits| Limits {
                sessions: limits.sessions.try_into().ok(),
                names: limits.names.try_into().ok(),
                values: limits.values.try_into().ok(),
                value_bytes: limits.value_bytes.try_into().ok(),
                watches: limits.watches.try_into().ok(),
                requests_per_second: limits.requests_per_second.try_into().ok(),
            });
            (name, Account { shows, groups, may, limits })
        });
        let spaces = spaces.into_iter().map(|space| {
            let others = match space.others() {
                v1::SpaceAccess::Unspecified | v1::SpaceAccess::Nothing => OthersAccess::Nothing,
                v1::SpaceAccess::See => OthersAccess::See,
                v1::SpaceAccess::Use => OthersAccess::Use,
            };
            (
                space.path,
                Space { owner: space.owner, group: Some(space.group).filter(|group| !group.is_empty()), others },
            )
        });
        Self { accounts: accounts.collect(), spaces: spaces.collect() }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn grant_gives_a_credential_its_own_account_and_revoke_refuses_a_typo() {
        let args =
            |who: &str, right: &str| GrantArgs { who: who.into(), rights: vec![right.into()], groups: Vec::new() };
        let mut rules = Rules::parse("accounts.alice.may = ['root']").unwrap();
        for (who, right) in [("os:alice", "see"), ("os:alice", "use"), ("dns:root", "see"), ("service:web", "use")] {
            rules.grant(&args(who, right));
        }
        rules.revoke(&args("os:alice", "see")).unwrap();
        let expected = "[accounts]\nalice.may = ['root']\nalice-2 = { shows = ['os:alice'], may = ['use'] }\n\
                        root-2 = { shows = ['dns:root'], may = ['see'] }\n'service:web'.may = ['use']";
        assert_eq!(rules, Rules::parse(expected).unwrap());
        assert!(rules.revoke(&args("os:alice", "sue")).is_err() && rules.revoke(&args("os:alcie", "use")).is_err());
    }

    #[test]
    fn a_new_certificate_changes_no_account() {
        let mut rules = Rules::default();
        let results = ["see,use", "use,see", "see", "root"]
            .map(|may| rules.ensure_account("app", &Vec::from_iter(may.split(',').map(Into::into))));
        assert_eq!(results.map(|result| result.is_ok()), [true, true, false, false]);
        assert_eq!(rules, Rules::parse("accounts.app.may = ['see', 'use']").unwrap());
    }

    #[test]
    fn rules_survive_round_trip_and_errors_name_line() {
        let text = "\u{feff}[accounts.'service:a']\r\nmay = ['see']\r\nlimits.names = 3\r\n[spaces.'a/\"b']\r\nowner = 'x'\r\nothers = 'see'";
        let printed = Rules::from(v1::AccessRules::from(Rules::parse(text).unwrap())).to_toml();
        assert_eq!(Rules::parse(&printed), Rules::parse(text));
        for wrong in ["[accounts.a]\ncan = []", "[accounts.a]\nlimits.names = 0", "\n[spaces.a]"] {
            assert!(Rules::parse(wrong).unwrap_err().starts_with("line 2: "), "{wrong}");
        }
    }
}
