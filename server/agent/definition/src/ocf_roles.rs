//! The commands and the environment of a resource agent with a promoted role, and of one that calls Pacemaker's commands.

use std::{collections::BTreeMap, time::Duration};

use quorate_agent_host::own_program::OWN_PROGRAM;
use quorate_processes::{Action, ActionCommand, Kind as RunKind, PATH};
use quorate_proto::v1;
use serde::{Deserialize, Serialize};

use super::{
    context::InstanceContext,
    field_error::{FieldError, duration_or},
    ocf::{self, ActionTimes, DEFAULT_ACTION_TIMEOUT},
    roles, storage,
};

/// Subcommand by which this program runs a sequence of actions of a resource agent.
pub const SEQUENCE_COMMAND: &str = "ocf";
/// The variable with the paths at which the agent's Unix socket may be, separated by line ends.
pub const SOCKETS_VARIABLE: &str = "QUORATE_SOCKETS";

/// The facts that a sequence of actions needs. It gets them as one argument.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SequencePlan {
    /// The path of the resource agent.
    pub agent: String,
    /// The timeout of each action, in milliseconds.
    pub timeouts: BTreeMap<String, u64>,
    /// The command that runs before `start`.
    pub pre_start: Vec<String>,
    /// Whether the resource is storage, which a failed `stop` may leave open.
    pub is_storage: bool,
}

/// Returns the commands and the actions of a resource agent with a promoted role.
pub(super) fn commands(
    agent: &v1::OcfAgent,
    promoted: &v1::Promotion,
    times: ActionTimes,
    score_timeout: Option<Duration>,
) -> Result<(RunKind, BTreeMap<Action, ActionCommand>), FieldError> {
    let or_default = |time: Option<Duration>| time.unwrap_or(DEFAULT_ACTION_TIMEOUT);
    let promote =
        duration_or("promoted.promote_timeout", promoted.promote_timeout.as_ref(), or_default(times.promote))?;
    let demote = duration_or("promoted.demote_timeout", promoted.demote_timeout.as_ref(), or_default(times.demote))?;
    let notify = or_default(times.notify);
    let timeouts = [
        ("start", or_default(times.start)),
        ("stop", or_default(times.stop)),
        ("monitor", or_default(times.monitor)),
        ("promote", promote),
        ("demote", demote),
        ("notify", notify),
    ];
    let plan = SequencePlan {
        agent: ocf::path(&agent.agent)?.display().to_string(),
        timeouts: timeouts.map(|(action, time)| (action.to_owned(), time.as_millis() as u64)).into(),
        pre_start: promoted.pre_start.clone(),
        is_storage: storage::is_storage(agent),
    };
    let plan = serde_json::to_string(&plan).map_err(|error| ("promoted", error.to_string()))?;
    let sequence = |verb: &str| [OWN_PROGRAM, SEQUENCE_COMMAND, verb, &plan].map(str::to_owned).to_vec();
    let mut kind = ocf::commands(agent, times)?;
    if let RunKind::Commands { start, stop, kill, .. } = &mut kind {
        (*start, *stop, *kill) = (sequence("start"), sequence("stop"), Some(sequence("kill")));
    }
    let actions = [
        (Action::Promote, "promote", promote),
        (Action::Demote, "demote", demote),
        (Action::Release, "release", demote),
        (Action::Notify, "notify", notify),
    ];
    // A score that hangs delays `monitor`, so it does not get the long time that the resource agent advises.
    let mut all = roles::command_actions(promoted, score_timeout)?;
    all.extend(actions.map(|(action, verb, timeout)| (action, ActionCommand { argv: sequence(verb), timeout })));
    Ok((kind, all))
}

/// Returns the variables that a definition adds to those of every resource agent.
pub(super) fn environment(from: &v1::Service, context: &InstanceContext) -> BTreeMap<String, String> {
    let mut variables = Vec::new();
    if from.promoted.is_some() || from.pacemaker_commands {
        variables.extend([
            ("HA_SBIN_DIR".to_owned(), context.stand_ins.clone()),
            ("PATH".to_owned(), format!("{}:{PATH}", context.stand_ins)),
            (SOCKETS_VARIABLE.to_owned(), context.sockets.clone()),
            // Without this, resource agents in Perl log every step of every `monitor`.
            ("HA_debug".to_owned(), "0".to_owned()),
        ]);
    }
    if let Some(promoted) = &from.promoted {
        let count = promoted.count.max(1).to_string();
        let meta = [
            ("notify", "true"),
            ("promotable", "true"),
            ("master_max", &count),
            ("promoted_max", &count),
            ("master_node_max", "1"),
            ("promoted_node_max", "1"),
        ];
        variables.extend(meta.map(|(name, value)| (format!("OCF_RESKEY_CRM_meta_{name}"), value.to_owned())));
    }
    variables.into_iter().collect()
}
