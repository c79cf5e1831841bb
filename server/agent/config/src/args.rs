//! The flags of all sections in the order of `--help`, and the few flags that do not map to exactly one key.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};
use quorate_core::types::Network;

use super::{
    draft::{
        AccessDraft, ApiDraft, ApiTlsDraft, DiscoveryDraft, Draft, EtcdDraft, HttpDraft, LogDraft, MulticastDraft,
        NetworkDraft, PeerTlsDraft,
    },
    flags::{Overrides, flag, parse},
    model::MULTICAST_GROUP,
    origin::{ConfigError, Origins},
    sections::{CoordinationDraft, LimitsDraft, QuorumDraft, TimingDraft},
    value::{Slot, Text, Value},
};

const PEER_LISTEN_HELP: &str = "Where this node listens for peers; once for each network [default: 127.0.0.1:7501]";
const PEER_ADVERTISE_HELP: &str = "Where peers reach this node; once for each network";
const MULTICAST_HELP: &str =
    "Find peers by UDP multicast, in this group (\"off\" overrides the file) [default: off; group 239.255.74.1:7400]";
const LABEL_HELP: &str = "A label of this node, such as zone=a; may be given several times";

/// Adds the flags of all settings to a command. [`super::Config::load`] reads their values from the matches.
#[derive(Debug)]
pub struct SettingsArgs {
    /// The value of `--config`.
    pub config: Option<PathBuf>,
}

impl Args for SettingsArgs {
    fn augment_args(command: Command) -> Command {
        let file = flag("config", "FILE", false, "Configuration file (TOML)").value_parser(value_parser!(PathBuf));
        let networks = vec![
            flag("peer_listen", "[NET=]ADDR", true, PEER_LISTEN_HELP),
            flag("peer_advertise", "[NET=]HOST[:PORT]", true, PEER_ADVERTISE_HELP),
        ];
        let multicast = flag("multicast", "GROUP", false, MULTICAST_HELP);
        let multicast = multicast.num_args(0..=1).require_equals(true).default_missing_value(MULTICAST_GROUP);
        let general = [
            vec![file],
            Draft::flags(),
            ApiDraft::flags(),
            HttpDraft::flags(),
            EtcdDraft::flags(),
            networks,
            LogDraft::flags(),
        ];
        let groups: [(&str, Vec<Arg>); 7] = [
            ("Discovery", [DiscoveryDraft::flags(), vec![multicast], MulticastDraft::flags()].concat()),
            ("TLS", [PeerTlsDraft::flags(), ApiTlsDraft::flags()].concat()),
            ("Access", AccessDraft::flags()),
            ("Quorum", [QuorumDraft::flags(), vec![flag("label", "KEY=VALUE", true, LABEL_HELP)]].concat()),
            ("Timing", TimingDraft::flags()),
            ("Limits", LimitsDraft::flags()),
            ("Sessions, names and barriers", CoordinationDraft::flags()),
        ];
        let add = |command: Command, (heading, flags): (&'static str, Vec<Arg>)| {
            command.next_help_heading(heading).args(flags)
        };
        groups.into_iter().fold(command.args(general.concat()), add)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for SettingsArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { config: matches.get_one("config").cloned() })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|args| *self = args)
    }
}

/// Overwrites the keys of the file with the flags and variables that are set.
pub(super) fn apply(matches: &ArgMatches, draft: &mut Draft, origins: &mut Origins) -> Result<(), ConfigError> {
    let overrides = &mut Overrides { matches, origins };
    draft.apply(overrides)?;
    draft.api.apply(overrides)?;
    draft.access.apply(overrides)?;
    draft.http.apply(overrides)?;
    draft.etcd.apply(overrides)?;
    draft.log.apply(overrides)?;
    apply_networks(overrides, "listen", &mut draft.network, |network| &mut network.listen)?;
    apply_networks(overrides, "advertise", &mut draft.network, |network| &mut network.advertise)?;
    draft.discovery.apply(overrides)?;
    apply_multicast(overrides, &mut draft.discovery.multicast)?;
    draft.tls.peer.apply(overrides)?;
    draft.tls.api.apply(overrides)?;
    draft.quorum.apply(overrides)?;
    for text in overrides.values("label") {
        overrides.note("label", "labels");
        let Some((key, value)) = text.split_once('=') else {
            return Err(overrides.origins.error("labels", text, "a label is KEY=VALUE"));
        };
        draft.labels.insert(key.trim().to_owned(), value.trim().to_owned());
    }
    draft.timing.apply(overrides)?;
    draft.limits.apply(overrides)?;
    draft.coordination.apply(overrides)
}

/// Switches multicast on for a group, and off for `off`. The other flags of multicast matter only while it is on.
fn apply_multicast(overrides: &mut Overrides<'_>, slot: &mut Option<MulticastDraft>) -> Result<(), ConfigError> {
    match overrides.values("multicast")[..] {
        [] => {}
        ["off"] => *slot = None,
        _ => overrides.apply("multicast", "discovery.multicast.group", &mut slot.get_or_insert_default().group)?,
    }
    slot.as_mut().unwrap_or(&mut MulticastDraft::default()).apply(overrides)
}

/// Fills a key of one network for each `--peer-FIELD [NET=]VALUE`.
fn apply_networks<T: Value>(
    overrides: &mut Overrides<'_>,
    field: &str,
    networks: &mut Vec<NetworkDraft>,
    slot: impl Fn(&mut NetworkDraft) -> &mut Slot<T>,
) -> Result<(), ConfigError> {
    let id = &format!("peer_{field}");
    for text in overrides.values(id) {
        let (name, text) = match text.split_once('=') {
            Some((name, text)) => {
                overrides.note(id, "network.name");
                (Some(parse::<Network>(name, "network.name", overrides.origins)?), text)
            }
            None => (None, text),
        };
        let index = find_or_add_network(networks, name.as_ref()).map_err(|rule| {
            overrides.note(id, "network");
            overrides.origins.error("network", text, rule)
        })?;
        let key = &format!("network.{index}.{field}");
        overrides.note(id, key);
        *slot(&mut networks[index]) = Some(Text(parse(text, key, overrides.origins)?));
    }
    Ok(())
}

/// Index of the network of that name, which is added when new. Without a name it is the only one there is.
fn find_or_add_network(networks: &mut Vec<NetworkDraft>, name: Option<&Network>) -> Result<usize, &'static str> {
    let name_of = |draft: &NetworkDraft| draft.name.as_ref().map_or("default", |Text(name)| name.as_str()).to_owned();
    let index = match name {
        Some(name) => networks.iter().position(|network| name_of(network) == name.as_str()),
        None if networks.len() > 1 => return Err("say which network it is for: NET=ADDR"),
        None => (networks.len() == 1).then_some(0),
    };
    Ok(index.unwrap_or_else(|| {
        networks.push(NetworkDraft { name: name.cloned().map(Text), ..NetworkDraft::default() });
        networks.len() - 1
    }))
}
