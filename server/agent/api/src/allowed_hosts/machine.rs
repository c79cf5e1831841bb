//! Finds the host names of this machine in its local files.
//!
//! There is no DNS look-up: it could take long, and its answer would come from the servers that DNS rebinding abuses.

use std::{collections::BTreeSet, fs::File, io::Read};

/// Maximum bytes read from a file: hosts files that block advertisers can be huge.
const MAX_FILE_BYTES: u64 = 64 * 1024;

/// Returns the host name: alone, with each domain of the resolver, and with `.local`. Adds the hosts file's aliases of
/// the host name and of the node name.
pub(super) fn names(node: &str) -> BTreeSet<String> {
    let host = rustix::system::uname().nodename().to_string_lossy().to_lowercase();
    collect(&host, node, &read("/etc/hosts"), &read("/etc/resolv.conf"))
}

/// Returns the beginning of a file; empty if the file cannot be read.
fn read(path: &str) -> String {
    let mut bytes = Vec::new();
    let _ = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
    String::from_utf8_lossy(&bytes).to_lowercase()
}

fn collect(host: &str, node: &str, hosts: &str, resolver: &str) -> BTreeSet<String> {
    let short = host.split('.').next().unwrap_or(host);
    let own: BTreeSet<&str> = [host, short, node].into();
    let domains = lines(resolver).filter_map(|line| {
        let mut fields = line.split_whitespace();
        matches!(fields.next(), Some("search" | "domain")).then_some(fields)
    });
    let domains = domains.flatten().map(|domain| domain.trim_matches('.')).filter(|domain| !domain.is_empty());
    let qualified = domains.chain(["local"]).map(|domain| format!("{short}.{domain}"));
    let aliases = lines(hosts).map(|line| line.split_whitespace().skip(1).map(|name| name.trim_end_matches('.')));
    let aliases = aliases.filter(|names| names.clone().any(|name| own.contains(name))).flatten();
    own.iter().copied().chain(aliases).map(str::to_owned).chain(qualified).collect()
}

/// Returns the lines of a file without their comments.
fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(|line| line.split('#').next().unwrap_or(line))
}

#[cfg(test)]
mod tests {
    use super::collect;

    #[test]
    fn names_come_from_hostname_hosts_file_and_resolver() {
        let hosts = "127.0.0.1 localhost\n0.0.0.0 ads.example\n10.0.0.7 web7.corp.example web7 www # intranet\n";
        let resolver = "# made by hand: search evil.example\nnameserver 10.0.0.1\nsearch lab.example. .\n";
        let names = collect("web7", "n1", hosts, resolver);
        let expected = ["n1", "web7", "web7.corp.example", "web7.lab.example", "web7.local", "www"];
        assert_eq!(names.iter().map(String::as_str).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn qualified_hostname_adds_short_name() {
        let names = collect("web7.corp.example", "n1", "", "");
        assert!(names.contains("web7") && names.contains("web7.corp.example"), "{names:?}");
    }
}
