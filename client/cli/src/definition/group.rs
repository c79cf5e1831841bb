//! Groups: lists of services that run on one node, start in order, and stop in reverse order.

use std::collections::{BTreeMap, BTreeSet};

use super::form::Definition;
use super::value::FlagOr;

/// Makes each member of a group require the one before it, and run with it.
pub(super) fn link(members: &[String], services: &mut BTreeMap<String, Definition>) -> Result<(), String> {
    let (mut seen, mut previous, mut last_daemon) = (BTreeSet::new(), None, None);
    for name in members {
        let service = services.get_mut(name).ok_or_else(|| format!("service {name:?} is not defined in this file"))?;
        if !seen.insert(name) {
            return Err(format!("service {name:?} is listed twice"));
        }
        // A finished task counts as ready whatever becomes of the members before it.
        let daemon = if matches!(service.task, None | Some(FlagOr::Flag(false))) {
            last_daemon.replace(name)
        } else {
            last_daemon
        };
        let Some(previous) = previous.replace(name) else { continue };
        let with = &mut service.placement.get_or_insert_default().with;
        if !with.is_empty() && with != previous {
            return Err(format!("service {name:?} cannot follow {previous:?}, since it already runs with {with:?}"));
        }
        with.clone_from(previous);
        for required in daemon.into_iter().chain([previous]) {
            if !service.requires.contains(required) {
                service.requires.push(required.clone());
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::definition::from_toml;

    const SERVICES: &str = "services = { a = {}, b = {}, c = { requires = ['x'] } }";

    #[test]
    fn u6_list_means_a_chain() -> Result<(), String> {
        let chain = "services.a = {}
            services.b = { requires = ['a'], placement.with = 'a' }
            services.c = { requires = ['x', 'b'], placement.with = 'b' }";
        assert_eq!(from_toml("", &format!("{SERVICES}\ngroups.g = ['a', 'b', 'c']"))?, from_toml("", chain)?);
        Ok(())
    }

    #[test]
    fn u7_order_holds_across_a_task() -> Result<(), String> {
        let file = |keys: &str| {
            format!("groups.g = ['a', 'b', 'c']\nservices = {{ a = {{}}, b.task = true, c = {{ {keys} }} }}")
        };
        assert_eq!(from_toml("", &file(""))?, from_toml("", &file("requires = ['a', 'b']"))?);
        Ok(())
    }

    #[test]
    fn invalid_list_names_its_cause() {
        for (groups, cause) in [
            ("g = ['z', 'a']", "\"z\" is not defined in this file"),
            ("g = ['a', 'b', 'a']", "\"a\" is listed twice"),
            ("f = ['a', 'c'], g = ['b', 'c']", "already runs with \"a\""),
        ] {
            let error = from_toml("f", &format!("{SERVICES}\ngroups = {{ {groups} }}")).expect_err(cause);
            assert!(error.starts_with("f: group \"g\": ") && error.contains(cause), "{error}");
        }
    }
}
