//! `[access]`: what this node decides about access by itself.

use clap::Args;
use quorate_core::access::AccessMode;
use serde::{Deserialize, Serialize};

use super::value::{Slot, Text, Value};

/// This node's local access settings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AccessConfig {
    /// The least strict mode that this agent uses.
    pub mode: AccessMode,
    /// The users as which services may run on this node; all if none.
    pub service_users: Option<Vec<String>>,
}

/// The same as flags.
#[derive(Args, Debug)]
#[command(next_help_heading = "Access")]
pub struct AccessArgs {
    /// The least strict access mode of this agent: "open" or "guarded" [default: open]
    #[arg(long, env = "QUORATE_ACCESS_MODE", value_name = "MODE")]
    pub access_mode: Option<String>,
    /// A user as which services may run on this node; may be given several times [default: any user]
    #[arg(long, env = "QUORATE_SERVICE_USER", value_name = "USER", value_delimiter = ',')]
    pub service_user: Vec<String>,
}

/// The same in the file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AccessDraft {
    pub(super) mode: Slot<AccessMode>,
    pub(super) service_users: Option<Vec<String>>,
}

impl From<AccessDraft> for AccessConfig {
    fn from(AccessDraft { mode, service_users }: AccessDraft) -> Self {
        Self { mode: mode.map(|Text(mode)| mode).unwrap_or_default(), service_users }
    }
}

impl From<&AccessConfig> for AccessDraft {
    fn from(AccessConfig { mode, service_users }: &AccessConfig) -> Self {
        Self { mode: Some(Text(*mode)), service_users: service_users.clone() }
    }
}

impl Value for AccessMode {
    const WHAT: &'static str = "\"open\" or \"guarded\"";

    fn read(text: &str) -> Result<Self, String> {
        match text {
            "open" => Ok(Self::Open),
            "guarded" => Ok(Self::Guarded),
            "enforced" => Err("the whole cluster enforces rules: run `quorate access enforce`".into()),
            _ => Err("unknown mode".into()),
        }
    }

    fn show(&self) -> String {
        self.to_string()
    }
}
