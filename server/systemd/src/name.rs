//! Validation of unit names.

/// Maximum length of a name in bytes, as in systemd.
const MAX_NAME_BYTES: usize = 255;
/// The unit types that can be started and stopped.
const UNIT_TYPES: [&str; 7] = ["service", "socket", "mount", "swap", "target", "timer", "path"];

/// Checks that a unit of this name can be a service of the cluster.
///
/// # Errors
/// The reason why it cannot.
pub fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b':' | b'-' | b'_' | b'.' | b'\\' | b'@');
    let (stem, kind) = name.rsplit_once('.').unwrap_or_default();
    if stem.is_empty() || name.len() > MAX_NAME_BYTES || !name.bytes().all(is_allowed) {
        return Err(format!("{name:?} is not a unit name, as in \"nginx.service\""));
    }
    if !UNIT_TYPES.contains(&kind) {
        return Err(format!("{name:?} cannot be started and stopped: {} are possible", UNIT_TYPES.join(", ")));
    }
    if stem.ends_with('@') {
        return Err(format!("{name:?} is a template: name an instance of it, as in \"{stem}one.{kind}\""));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::check_name;

    #[test]
    fn only_valid_unit_names_are_accepted() {
        for good in ["nginx.service", "getty@tty1.service", r"dev-disk-by\x2dlabel-a.swap", "srv-data.mount"] {
            assert_eq!(check_name(good), Ok(()), "{good}");
        }
        let long = format!("{}.service", "x".repeat(250));
        for bad in ["", "nginx", ".service", "a b.service", "../a.service", "a.scope", "a@.service", &long] {
            assert!(check_name(bad).is_err(), "{bad}");
        }
    }
}
