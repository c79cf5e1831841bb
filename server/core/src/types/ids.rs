//! Names, identities, boots and addresses. They are newtypes, so none can take the place of another.

use alloc::{string::String, sync::Arc};
use core::{borrow::Borrow, fmt};

/// Error for a text that is not a valid name.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "{text:?} is not a valid name: use 1 to 63 characters of a-z, 0-9, '-' and '.', beginning and ending with a letter \
     or digit"
)]
pub struct NameError {
    /// The text.
    pub text: String,
}

fn parse_name(text: &str) -> Result<Arc<str>, NameError> {
    let is_alphanumeric = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit();
    let bytes = text.as_bytes();
    let is_valid = matches!((bytes.first(), bytes.last()), (Some(&a), Some(&z)) if is_alphanumeric(a) && is_alphanumeric(z))
        && bytes.len() <= 63
        && bytes.iter().all(|&c| is_alphanumeric(c) || c == b'-' || c == b'.');
    if is_valid { Ok(Arc::from(text)) } else { Err(NameError { text: text.chars().take(80).collect() }) }
}

/// Implements access and formatting for a newtype around `Arc<str>`.
macro_rules! impl_text {
    ($name:ident) => {
        impl $name {
            /// Returns the text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}
pub(super) use impl_text;

/// Defines a newtype for names. All names have the same form.
macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Parses `text` as a name.
            ///
            /// # Errors
            /// [`NameError`] if the text is not a valid name.
            pub fn new(text: &str) -> Result<Self, NameError> {
                parse_name(text).map(Self)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl_text!($name);
    };
}

name! {
    /// Stable, unique name of a node: 1 to 63 characters of `a-z`, `0-9`, `-` and `.`, beginning and ending with a
    /// letter or digit. So a DNS host name in lower case is always valid.
    NodeName
}

impl NodeName {
    /// Returns a value that sorts before all names, for the start of a range. It is not a valid name.
    pub(crate) fn lowest() -> Self {
        Self(Arc::from(""))
    }
}

name! {
    /// Name of a network, the same on all nodes; same form as a [`NodeName`].
    Network
}

name! {
    /// Name of a service, unique in a cluster; same form as a [`NodeName`].
    ServiceName
}

/// Suffix that turns the name of a service into that of its promoted role.
const ROLE_SUFFIX: &str = ":promoted";

impl ServiceName {
    /// Parses the name of a service, or that of its promoted role: `db` or `db:promoted`.
    ///
    /// # Errors
    /// [`NameError`] if the text is neither.
    pub fn or_role(text: &str) -> Result<Self, NameError> {
        text.strip_suffix(ROLE_SUFFIX).map_or_else(|| Self::new(text), |name| Ok(Self::new(name)?.role()))
    }

    /// Returns the name of this service's promoted role.
    #[must_use]
    pub fn role(&self) -> Self {
        Self(Arc::from([self.without_role(), ROLE_SUFFIX].concat()))
    }

    /// Returns whether this is the name of a promoted role.
    #[must_use]
    pub fn is_role(&self) -> bool {
        self.0.ends_with(ROLE_SUFFIX)
    }

    /// Returns the name of the service that this name, or the role with this name, belongs to.
    #[must_use]
    pub fn without_role(&self) -> &str {
        self.0.strip_suffix(ROLE_SUFFIX).unwrap_or(&self.0)
    }
}

name! {
    /// Name of a fence device; same form as a [`NodeName`].
    DeviceName
}

/// Identifies one instance of a service, but not its node. With a fixed number of instances, each has its own index.
/// For a service that runs on every member, all instances have index 0.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    /// The service.
    pub service: ServiceName,
    /// Index of the instance, from 0.
    pub index: u32,
}

impl Slot {
    /// Returns the range of all slots of a service.
    #[must_use]
    pub fn all_of(service: &ServiceName) -> core::ops::Range<Self> {
        Self { service: service.clone(), index: 0 }..Self { service: service.clone(), index: u32::MAX }
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.index {
            0 => write!(f, "{}", self.service),
            index => write!(f, "{}/{index}", self.service),
        }
    }
}

impl fmt::Debug for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.service, self.index)
    }
}

/// Address of a peer, as `host:port`. Only the transport parses it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address(Arc<str>);

impl Address {
    /// Wraps `text` as an address. It is not checked until it is dialled.
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self(Arc::from(text))
    }
}

impl_text!(Address);

/// Identity of a data folder. It is created once, and stored in the folder.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct NodeId(pub [u8; 16]);

/// One start of an agent on a data folder. Boots are ordered: the later boot of a node is greater, even if the node has
/// lost its folder and was given a new one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Boot {
    /// Rises with each start of the folder, and is higher in a folder that was made later.
    pub count: u64,
    /// Random, so that a copied folder can be recognised.
    pub id: [u8; 16],
}

/// One agent: name, data folder and start.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Identity {
    /// The name.
    pub name: NodeName,
    /// The data folder.
    pub id: NodeId,
    /// The start.
    pub boot: Boot,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.name, self.boot.count)
    }
}

/// One connection of the transport. The core numbers outgoing connections (even), the transport incoming ones (odd).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConnId(pub u64);

#[cfg(test)]
mod tests {
    use super::NodeName;

    #[test]
    fn a_name_has_the_form_of_a_host_name() {
        for good in ["a", "n1", "db-1.example.org", &"x".repeat(63)] {
            assert!(NodeName::new(good).is_ok(), "{good}");
        }
        for bad in ["", "-a", "a-", ".a", "A", "a_b", "ä", &"x".repeat(64), "a b"] {
            assert!(NodeName::new(bad).is_err(), "{bad}");
        }
    }
}
