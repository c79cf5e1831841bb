//! The `[quorum]` and `[labels]` sections: voting, the forming of the cluster, and the operator's labels for this node.

use std::{collections::BTreeMap, time::Duration};

use quorate_core::types::Candidacy;
use serde::{Deserialize, Serialize};

use super::{
    bounds::{count, defaults},
    model::QuorumConfig,
    origin::{ConfigError, Origins},
    value::{Slot, Text, Value},
};

/// Maximum bytes of a label's key.
const MAX_KEY: usize = 63;
/// Maximum bytes of a label's value.
const MAX_VALUE: usize = 128;

/// `[quorum]`
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct QuorumDraft {
    pub(super) bootstrap_expect: Slot<usize>,
    pub(super) vote: Slot<Candidacy>,
    pub(super) lease: Slot<Duration>,
    pub(super) voter_grace: Slot<Duration>,
}

impl From<&QuorumConfig> for QuorumDraft {
    fn from(quorum: &QuorumConfig) -> Self {
        Self {
            bootstrap_expect: Some(Text(quorum.bootstrap_expect)),
            vote: Some(Text(quorum.vote)),
            lease: Some(Text(quorum.lease)),
            voter_grace: Some(Text(quorum.voter_grace)),
        }
    }
}

impl Value for Candidacy {
    const WHAT: &'static str = "\"auto\", \"never\" or \"witness\"";

    fn read(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(Self::Auto),
            "never" => Ok(Self::Never),
            "witness" => Ok(Self::Witness),
            _ => Err("unknown value".into()),
        }
    }

    fn show(&self) -> String {
        match self {
            Self::Auto => "auto",
            Self::Never => "never",
            Self::Witness => "witness",
        }
        .into()
    }
}

/// Fills in the defaults; the core itself checks the times.
pub(super) fn resolve(draft: &QuorumDraft, level: u32, origins: &Origins) -> Result<QuorumConfig, ConfigError> {
    let default = defaults(level);
    let or = |slot: &Slot<Duration>, default: Duration| slot.as_ref().map_or(default, |&Text(span)| span);
    let bootstrap_expect = draft.bootstrap_expect.as_ref().map_or(0, |&Text(count)| count);
    count("quorum.bootstrap_expect", bootstrap_expect, 0, quorate_core::settings::MAX_VOTERS, origins)?;
    Ok(QuorumConfig {
        bootstrap_expect,
        vote: draft.vote.as_ref().map_or(Candidacy::Auto, |&Text(vote)| vote),
        lease: or(&draft.lease, default.lease),
        voter_grace: or(&draft.voter_grace, default.voter_grace),
    })
}

/// Checks the labels.
pub(super) fn labels(
    labels: BTreeMap<String, String>,
    origins: &Origins,
) -> Result<BTreeMap<String, String>, ConfigError> {
    let most = quorate_core::settings::MAX_LABELS;
    if labels.len() > most {
        return Err(origins.error("labels", format!("{} labels", labels.len()), format!("allowed are at most {most}")));
    }
    let plain = |c: u8| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_' | b'.' | b'/');
    for (key, value) in &labels {
        if key.is_empty() || key.len() > MAX_KEY || !key.bytes().all(plain) {
            let rule = format!("a key has 1 to {MAX_KEY} characters of a-z, A-Z, 0-9, '-', '_', '.' and '/'");
            return Err(origins.error("labels", key, rule));
        }
        if value.len() > MAX_VALUE {
            return Err(origins.error(&format!("labels.{key}"), value, format!("allowed are {MAX_VALUE} bytes")));
        }
    }
    Ok(labels)
}
