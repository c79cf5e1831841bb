//! Reads and writes attributes with Pacemaker's meaning.

use quorate_proto::v1::Attribute;

use crate::{cluster::Cluster, failure::Failure};

/// The place of an attribute.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope<'a> {
    /// The cluster as a whole.
    Cluster,
    /// A node, for ever.
    Forever(&'a str),
    /// A node, until its machine boots again.
    UntilReboot(&'a str),
}

impl<'a> Scope<'a> {
    /// Returns the name of Pacemaker's section for this scope.
    pub(crate) fn section(self) -> &'static str {
        match self {
            Self::Cluster => "crm_config",
            Self::Forever(_) => "nodes",
            Self::UntilReboot(_) => "status",
        }
    }

    fn node(self) -> &'a str {
        match self {
            Self::Cluster => "",
            Self::Forever(node) | Self::UntilReboot(node) => node,
        }
    }

    fn is_until_reboot(self) -> bool {
        matches!(self, Self::UntilReboot(_))
    }

    pub(crate) fn contains(self, attribute: &Attribute) -> bool {
        attribute.node_name == self.node() && attribute.until_reboot == self.is_until_reboot()
    }
}

/// Returns the attributes of a scope with this name; all of them if it is empty.
pub(crate) fn read(cluster: &dyn Cluster, scope: Scope<'_>, name: &str) -> Result<Vec<Attribute>, Failure> {
    read_matching(cluster, name, |attribute| scope.contains(attribute))
}

/// Returns the attributes with this name that pass a filter.
///
/// Pacemaker deletes the status of a node that leaves, and resource agents rely on that: the score of a lost node must not
/// keep them from choosing another. So attributes that last until a reboot are hidden while their node is no member.
pub(crate) fn read_matching(
    cluster: &dyn Cluster,
    name: &str,
    filter: impl Fn(&Attribute) -> bool,
) -> Result<Vec<Attribute>, Failure> {
    let mut attributes = cluster.attributes(name)?;
    attributes.retain(filter);
    if attributes.iter().any(|attribute| attribute.until_reboot) {
        let members = cluster.members()?;
        attributes.retain(|attribute| !attribute.until_reboot || members.contains(&attribute.node_name));
    }
    Ok(attributes)
}

/// Sets an attribute, or deletes it if there is no value.
pub(crate) fn write(cluster: &dyn Cluster, scope: Scope<'_>, name: &str, value: Option<&str>) -> Result<(), Failure> {
    if value.is_some_and(|value| value.starts_with("value++") || value.starts_with("value+=")) {
        return Err(Failure::unsupported("increments"));
    }
    let attribute = Attribute {
        name: name.to_owned(),
        node_name: scope.node().to_owned(),
        until_reboot: scope.is_until_reboot(),
        value: value.unwrap_or_default().to_owned(),
    };
    cluster.set_attribute(attribute, value.is_none())
}
