//! The requests that the stand-ins make.

use quorate_proto::v1;

use crate::failure::Failure;

/// The cluster, as the local agent shows it. A request fails if its answer is unknown.
#[allow(clippy::missing_errors_doc)]
pub trait Cluster {
    /// Returns the attributes with this name; all of them if it is empty. Needs quorum.
    fn attributes(&self, name: &str) -> Result<Vec<v1::Attribute>, Failure>;

    /// Sets or deletes an attribute. Needs quorum.
    fn set_attribute(&self, attribute: v1::Attribute, delete: bool) -> Result<(), Failure>;

    /// Returns the state of all instances. Needs quorum.
    fn recovery(&self) -> Result<v1::Recovery, Failure>;

    /// Returns the definitions of all services. Needs quorum.
    fn services(&self) -> Result<Vec<v1::Service>, Failure>;

    /// Returns the names of the members of the local node's view.
    fn members(&self) -> Result<Vec<String>, Failure>;

    /// Returns the names of all nodes that the local node knows.
    fn known_nodes(&self) -> Result<Vec<String>, Failure>;

    /// Returns whether the local node has quorum.
    fn has_quorum(&self) -> Result<bool, Failure>;
}
