//! The addresses at which the other members were reached last.
//!
//! The file may be deleted at any time. An agent also starts when the file cannot be read.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use quorate_core::types::{Address, NodeName};

use super::{disk::replace, error::StoreError};

/// The name of the file.
const FILE: &str = "peers.txt";

/// The first line.
const HEADER: &str = "# Where the other members were reached last. Written by quorated; it may be deleted.\n";

/// Maximum number of stored addresses.
pub const MAX_ADDRESSES: usize = 1000;

/// Maximum length of an address in bytes: a host name and a port.
const MAX_ADDRESS_BYTES: usize = 261;

/// The text between an address and its owner, in a comment.
const OWNED_BY: &str = " is or was the address of ";

/// The member that had each address last.
pub type Owners = BTreeMap<Address, NodeName>;

/// Writes the file. Blocks.
///
/// # Errors
/// [`StoreError`].
pub fn save(folder: &Path, addresses: &BTreeSet<Address>, owners: &Owners) -> Result<(), StoreError> {
    let owners = owners.iter().map(|(address, name)| format!("# {address}{OWNED_BY}{name}\n"));
    replace(folder, FILE, owners.fold(render(addresses), |text, line| text + &line).as_bytes())
}

fn render(addresses: &BTreeSet<Address>) -> String {
    addresses.iter().fold(HEADER.to_owned(), |text, address| text + address.as_str() + "\n")
}

/// Reads the addresses. Skips invalid lines, since somebody may have edited the file.
pub fn load(folder: &Path) -> BTreeSet<Address> {
    let text = fs::read_to_string(folder.join(FILE)).unwrap_or_default();
    let is_address = |line: &&str| {
        let port = line.rsplit_once(':').map(|(_, port)| port.parse::<u16>());
        line.len() <= MAX_ADDRESS_BYTES && matches!(port, Some(Ok(1..)))
    };
    text.lines().map(str::trim).filter(is_address).take(MAX_ADDRESSES).map(Address::new).collect()
}

/// Returns the owners of addresses, also of members that are gone.
pub fn load_owners(folder: &Path) -> Owners {
    let text = fs::read_to_string(folder.join(FILE)).unwrap_or_default();
    let owner = |line: &str| {
        let (address, name) = line.trim().strip_prefix("# ")?.split_once(OWNED_BY)?;
        Some((Address::new(address), NodeName::new(name).ok()?))
    };
    text.lines().filter_map(owner).take(2 * MAX_ADDRESSES).collect()
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use quorate_core::types::{Address, NodeName};

    use super::{FILE, load, load_owners, render, save};

    #[test]
    fn former_member_address_is_stored_but_not_dialled() {
        let folder = tempfile::tempdir().unwrap();
        let addresses = [Address::new("10.0.0.1:7501")].into();
        let owners = [(Address::new("[fd00::3]:7501"), NodeName::new("3").unwrap())].into();
        save(folder.path(), &addresses, &owners).unwrap();
        assert_eq!((load(folder.path()), load_owners(folder.path())), (addresses, owners));
    }

    #[test]
    fn addresses_round_trip_and_invalid_lines_are_skipped() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(load(folder.path()), BTreeSet::new(), "without a file");
        let addresses: BTreeSet<_> =
            ["10.0.0.1:7501", "[fd00::1]:7501", "n1.example.org:7501"].map(Address::new).into();
        fs::write(folder.path().join(FILE), render(&addresses)).unwrap();
        assert_eq!(load(folder.path()), addresses);
        fs::write(
            folder.path().join(FILE),
            render(&addresses).replace('\n', "\r\n") + "x\nhost:\nhost:0\nhost:70000\n",
        )
        .unwrap();
        assert_eq!(load(folder.path()), addresses);
        fs::write(folder.path().join(FILE), [0xff, 0xfe, 0]).unwrap();
        assert_eq!(load(folder.path()), BTreeSet::new(), "of bytes that are no text");
    }
}
