//! Rights of accounts, and the permissions that calls require. A *space* is a path prefix with its own permissions.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use super::rules::is_name;
use crate::{
    types::{Path, Secret, ServiceName},
    wire::{Act, Entrance},
};

/// A right of an account.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Right {
    /// Get, list, watch and explain.
    See,
    /// Sessions, names, locks, elections, barriers, values and participation in recovery.
    Use,
    /// Control all services and nodes.
    Operate,
    /// Control this service.
    OperateService(String),
    /// Define services that run as this user.
    Define(String),
    /// Everything.
    Root,
}

impl FromStr for Right {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match (text, text.split_once(':')) {
            ("see", _) => Ok(Self::See),
            ("use", _) => Ok(Self::Use),
            ("operate", _) => Ok(Self::Operate),
            ("root", _) => Ok(Self::Root),
            ("define:root", _) => Err("\"define:root\" allows everything: write \"root\"".into()),
            (_, Some(("operate", name))) if ServiceName::new(name).is_ok() => Ok(Self::OperateService(name.into())),
            (_, Some(("define", user))) if is_name(user) => Ok(Self::Define(user.into())),
            _ => Err(format!("{text:?} is not a right: write see, use, operate, operate:SERVICE, define:USER or root")),
        }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::See => f.write_str("see"),
            Self::Use => f.write_str("use"),
            Self::Operate => f.write_str("operate"),
            Self::OperateService(name) => write!(f, "operate:{name}"),
            Self::Define(user) => write!(f, "define:{user}"),
            Self::Root => f.write_str("root"),
        }
    }
}

/// Access level of an account in a space.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum PathAccess {
    /// Neither read nor write.
    #[default]
    Nothing,
    /// Read.
    See,
    /// Read and write.
    Use,
}

impl fmt::Display for PathAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "nothing",
            Self::See => "see",
            Self::Use => "use",
        })
    }
}

/// A permission that a call requires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Need {
    /// This right.
    Right(Right),
    /// The right `see`, or a call from the agent's machine.
    Members,
    /// Read access to the output of this service.
    Output(String),
    /// The right to control at least one service.
    AnyOperate,
    /// The right to define services of at least one user.
    AnyDefine,
    /// This level of access to the space of a path.
    Path(Path, PathAccess),
    /// Read access to at least some of the paths that begin with this text.
    Prefix(String),
    /// Read access to every path with this prefix.
    SeeAll(String),
    /// Write access to every path with this prefix.
    UseAll(String),
    /// Ownership of the space that encloses this path.
    Enclosing(Path),
    /// Everything that the account of this service has. The author of a service can act as that service (A13).
    Service(String),
    /// Ownership of the session with this secret.
    Session(Secret),
    /// A valid access key instead of the token that the caller presented. This need is never met.
    Key,
}

/// Prefix of the text of [`Need::Right`].
const RIGHT_PREFIX: &str = "the right ";

impl Need {
    /// Returns the path access that an action requires; none if it needs none, as a renewal or a release does (A7).
    #[must_use]
    pub fn for_act(act: &Act) -> Option<Self> {
        let path = match act {
            Act::Acquire(claim) => &claim.path,
            Act::Bind { path, .. }
            | Act::Proclaim { path, .. }
            | Act::Enter(Entrance { path, .. })
            | Act::Abort { path, .. } => path,
            Act::EndReservation { path } => path.as_ref()?,
            Act::Open(_) | Act::Renew | Act::Close | Act::Sync | Act::EndSession { .. } => return None,
            Act::Unbind { .. } | Act::Release { .. } | Act::Leave { .. } | Act::HolderEnded { .. } => return None,
        };
        Some(Self::Path(path.clone(), PathAccess::Use))
    }

    /// The right that the text of a need names, if it names one.
    #[must_use]
    pub fn parse_right(text: &str) -> Option<Right> {
        text.strip_prefix(RIGHT_PREFIX)?.parse().ok()
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Right(right) => write!(f, "{RIGHT_PREFIX}{right}"),
            Self::Members => write!(f, "{RIGHT_PREFIX}{}", Right::See),
            Self::Output(service) => write!(f, "read access to the output of {service}"),
            Self::AnyOperate => f.write_str("a right to operate services"),
            Self::AnyDefine => f.write_str("a right to define services"),
            Self::Path(path, PathAccess::Use) => write!(f, "write access to {path}"),
            Self::Path(path, _) => write!(f, "read access to {path}"),
            Self::Prefix(prefix) => write!(f, "read access to {prefix}"),
            Self::SeeAll(prefix) => write!(f, "read access to all of {prefix}"),
            Self::UseAll(prefix) if prefix.is_empty() => f.write_str("write access to all paths"),
            Self::UseAll(prefix) => write!(f, "write access to all of {prefix}"),
            Self::Enclosing(path) => write!(f, "ownership of a space around {path}"),
            Self::Service(name) => {
                write!(f, "rights or spaces that service:{name} has, or has stricter limits than that account")
            }
            Self::Session(_) => f.write_str("ownership of the session"),
            Self::Key => f.write_str("a valid access key"),
        }
    }
}
