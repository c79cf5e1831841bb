//! Arguments of the commands for sessions, names, locks, elections and barriers.

use std::ffi::OsString;
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use quorate::LookupOptions;
use quorate::v1::DeparturePolicy;

pub const LOCK_EXAMPLES: &str = "\
The command runs while the lock is held. Its environment has QUORATE_LOCK (the name), QUORATE_TOKEN
(the fencing token, EPOCH.COUNTER), QUORATE_EPOCH, QUORATE_COUNTER and QUORATE_SESSION_ID. Pass the
token to the resource that the lock protects: the resource must refuse a token that is lower than
one it has seen.

When no agent answers for two thirds of --ttl, the command gets SIGTERM. When no agent has answered
by the end of --ttl, the command gets SIGKILL, before another session can be granted the lock. If
standard input is not a terminal, these signals go to the whole process group. SIGINT, SIGTERM and
SIGHUP are passed on to the command. When the command has to end, or quorate itself is killed, all
processes that the command started are killed, too.

The exit code is that of the command, 128 + n when signal n ended it, 8 when the lock was not
granted, 9 when the lock was lost, and 126 or 127 when the command cannot be run. Without a
command, the lock is held until Ctrl-C.

Examples:
  quorate lock db/migrate -- ./migrate.sh
  quorate lock db/migrate --no-wait -- ./migrate.sh || echo busy
  quorate lock gpu --limit 4 --wait 10m -- ./train
  quorate lock db/migrate --show";

pub const ELECT_EXAMPLES: &str = "\
The command runs while this program is the leader. Its environment has QUORATE_ELECTION (the name).
The other variables, exit codes and signals are those of `quorate lock --help`. Without a command,
this program stays the leader until Ctrl-C.

Examples:
  quorate elect scheduler --value \"$(hostname)\" -- ./scheduler
  quorate elect scheduler --again -- ./scheduler
  quorate elect scheduler --show
  quorate elect scheduler --observe -o json | jq .leader.value";

pub const BIND_EXAMPLES: &str = "\
The name is bound while the command runs, or until Ctrl-C. If this program is killed, the binding
ends after --ttl at the latest. The command's environment has QUORATE_NAME, and the other variables
of `quorate lock --help`.

Examples:
  quorate bind services/web/1 10.0.0.1:8080 -- ./web
  quorate bind services/web 10.0.0.1:8080 --shared";

pub const NAMES_EXAMPLES: &str = "\
Locks and elections are names, too. The list has every confirmed change, and so needs quorum.

Examples:
  quorate names
  quorate names services/ -o json | jq -r '.bindings[].value'";

pub const WATCH_EXAMPLES: &str = "\
Shows the current bindings, then each change in order, until Ctrl-C. No change is missed when
agents fail or restart.

Examples:
  quorate watch
  quorate watch services/ -o json | jq 'select(.event == \"unbound\") .binding.path'";

pub const BARRIER_EXAMPLES: &str = "\
Examples:
  quorate barrier enter start --count 3 -- ./begin
  quorate barrier enter phase-2 --members --deadline 1m
  quorate barrier enter work --count 3 --double -- ./work
  quorate barrier list
  quorate barrier show start";

pub const ENTER_EXAMPLES: &str = "\
All participants must give the same settings for the barrier. A command runs once all participants
have arrived. Its environment has QUORATE_GENERATION, QUORATE_RANK, QUORATE_SIZE and
QUORATE_BARRIER_TOKEN, and with --value also QUORATE_PARTICIPANTS, a JSON array in the order of ranks.

With --double, the participants also wait for each other after their commands have ended, and all
fail if one command fails. With --double or --most, a command whose session is lost is stopped as
described in `quorate lock --help`.

Exits with 8 when not all have arrived within --wait, with 5 when the barrier was broken, and
otherwise with the exit code of the command.

Examples:
  quorate barrier enter start --count 3 -- ./begin
  quorate barrier enter start --members zone=a,disk=ssd
  quorate barrier enter start --group workers --least 2
  quorate barrier enter work --count 3 --double --departure shrink -- ./work
  quorate barrier enter schema-ready --count 1 --stays-open
  quorate barrier enter round --count 3 --participant worker-2
  quorate barrier enter addresses --count 3 --value 10.0.0.2:29500
  quorate barrier enter train --least 2 --most 8 --last-call 30s -- ./train";

pub const SESSIONS_EXAMPLES: &str = "\
When you end a session, its program learns this with its next keep-alive, within a third of the
session's time. What the session held stays reserved until its program must have noticed, unless
--release-now is given.

Examples:
  quorate sessions
  quorate sessions -o json | jq '.sessions[].label'
  quorate sessions end 7-42";

pub const FREE_EXAMPLES: &str = "\
Shows the sessions that hold the name, asks for confirmation, and ends them. The name is free once
their programs must have noticed: after the time of the session, or after the lock's --delay. A
name that is reserved because its holder died is free at once.

Examples:
  quorate free db/migrate
  quorate free db/migrate --release-now --yes
  quorate free --all-reserved";

/// The flag of reads that can do without quorum.
#[derive(Debug, Args)]
pub struct LookupArgs {
    /// Read the agent's own copy, which may be out of date; works without quorum
    #[arg(long)]
    pub local: bool,
}

impl LookupArgs {
    pub fn options(&self) -> LookupOptions {
        LookupOptions::new().local(self.local)
    }
}

/// Flags of `sessions`.
#[derive(Debug, Args)]
pub struct SessionsArgs {
    /// The state to read.
    #[command(flatten)]
    pub lookup: LookupArgs,
    /// Lists them when nothing else is asked for.
    #[command(subcommand)]
    pub change: Option<SessionsChange>,
}

/// The subcommands of `quorate sessions`.
#[derive(Debug, Subcommand)]
pub enum SessionsChange {
    /// End the session of a program that is stuck
    End {
        /// Its id, as in 7-42
        session_id: String,
        /// Free what the session holds at once; use this only if its program has certainly ended
        #[arg(long)]
        release_now: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Flags of `free`.
#[derive(Debug, Args)]
pub struct FreeArgs {
    /// Path of the lock, election or name
    #[arg(required_unless_present = "all_reserved")]
    pub name: Option<String>,
    /// Free the name at once; use this only if the programs that held it have certainly ended
    #[arg(long, requires = "name")]
    pub release_now: bool,
    /// After a restart of all agents: free everything that is reserved for former holders
    #[arg(long, conflicts_with = "name")]
    pub all_reserved: bool,
    /// With --all-reserved and --yes: also start services with manual failover elsewhere, though they may still run
    #[arg(long, conflicts_with = "name")]
    pub confirm_manual_failover: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
}

/// Options of the session that a command opens.
#[derive(Debug, Args)]
pub struct SessionArgs {
    /// How long the session survives when this program is killed or paused: 1s to 1h
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "10s")]
    pub ttl: Duration,
    /// End the session at once when this program is killed; needs an agent on this machine, reached by a loopback address
    #[arg(long)]
    pub tied: bool,
    /// Label of the session, shown to operators [default: the name of this program and its process]
    #[arg(long, value_name = "TEXT")]
    pub label: Option<String>,
}

/// How long to wait for others.
#[derive(Debug, Args)]
pub struct WaitArgs {
    /// How long to wait, as in 10s or 5m [default: as long as it takes]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub wait: Option<Duration>,
}

/// Flags of `lock`.
#[derive(Debug, Args)]
#[command(mut_arg("local", |local| local.requires("show").conflicts_with("command")))]
pub struct LockArgs {
    /// Path of the lock, as in db/migrate
    pub name: String,
    /// Take a shared lock: others may share it, but nobody can hold it alone
    #[arg(long, conflicts_with = "limit")]
    pub shared: bool,
    /// How many may hold the lock at once; all its users must give the same number
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub limit: Option<u32>,
    /// Do not wait if the lock is held
    #[arg(long, conflicts_with = "wait")]
    pub no_wait: bool,
    /// How long to wait.
    #[command(flatten)]
    pub wait: WaitArgs,
    /// Keep the lock reserved for this long if this program is killed: up to 60s
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub delay: Option<Duration>,
    /// Value that others see with the holder
    #[arg(long, value_name = "TEXT", default_value = "")]
    pub value: String,
    /// Only show the holders of the lock and the sessions that wait
    #[arg(long, conflicts_with_all = ["shared", "limit", "no_wait", "wait", "delay", "command"])]
    pub show: bool,
    /// The state to show.
    #[command(flatten)]
    pub lookup: LookupArgs,
    /// The session.
    #[command(flatten)]
    pub session: SessionArgs,
    /// Command to run while the lock is held, and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

/// Flags of `elect`.
#[derive(Debug, Args)]
#[command(mut_arg("local", |local| local.requires("show").conflicts_with_all(["observe", "command"])))]
pub struct ElectArgs {
    /// Path of the election
    pub name: String,
    /// Value that others see with the leader
    #[arg(long, value_name = "TEXT", default_value = "")]
    pub value: String,
    /// How long to wait.
    #[command(flatten)]
    pub wait: WaitArgs,
    /// Rejoin the election when the command has ended or leadership was lost, until Ctrl-C
    #[arg(long, requires = "command")]
    pub again: bool,
    /// Only show the leader
    #[arg(long, conflicts_with_all = ["wait", "observe", "command"])]
    pub show: bool,
    /// The state to show.
    #[command(flatten)]
    pub lookup: LookupArgs,
    /// Show the leader, then each change of leader, until Ctrl-C
    #[arg(long, conflicts_with_all = ["wait", "command"])]
    pub observe: bool,
    /// The session.
    #[command(flatten)]
    pub session: SessionArgs,
    /// Command to run while this is the leader, and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

/// Flags of `bind`.
#[derive(Debug, Args)]
pub struct BindArgs {
    /// Path of the name
    pub name: String,
    /// Its value
    #[arg(default_value = "")]
    pub value: String,
    /// Let other sessions bind the name, too
    #[arg(long)]
    pub shared: bool,
    /// How long to wait while another session holds the name, as in 10s or 5m [default: do not wait]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub wait: Option<Duration>,
    /// The session.
    #[command(flatten)]
    pub session: SessionArgs,
    /// Command to run while the name is bound, and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

/// Flags of `names` and `barrier list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Prefix of the paths to show; empty for all
    #[arg(default_value = "")]
    pub prefix: String,
    /// The state to read.
    #[command(flatten)]
    pub lookup: LookupArgs,
}

/// Flags of `watch`.
#[derive(Debug, Args)]
pub struct PrefixArgs {
    /// Prefix of the paths to show; empty for all
    #[arg(default_value = "")]
    pub prefix: String,
}

/// The subcommands of `quorate barrier`.
#[derive(Debug, Subcommand)]
pub enum BarrierAction {
    /// Join a barrier, and wait until all participants are there
    #[command(after_help = ENTER_EXAMPLES)]
    Enter(Box<EnterArgs>),
    /// List barriers that are in use
    #[command(after_help = "Examples:\n  quorate barrier list\n  quorate barrier list jobs/")]
    List(ListArgs),
    /// Close a barrier that stays open: later participants wait again
    #[command(after_help = "Examples:\n  quorate barrier close start")]
    Close {
        /// Path of the barrier
        name: String,
    },
    /// Show the state of a barrier, and who is missing
    #[command(after_help = "Examples:\n  quorate barrier show start")]
    Show {
        /// Path of the barrier
        name: String,
        /// The state to read.
        #[command(flatten)]
        lookup: LookupArgs,
    },
}

/// Flags of `barrier enter`.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("parties").required(true)))]
pub struct EnterArgs {
    /// Path of the barrier
    pub name: String,
    /// Wait for this many participants
    #[arg(long, value_name = "COUNT", group = "parties", value_parser = clap::value_parser!(u32).range(1..))]
    pub count: Option<u32>,
    /// Wait for one participant at each member of the view, or at each member with all of these labels
    #[arg(
        long, value_name = "LABEL=VALUE", group = "parties", num_args = 0..=1, default_missing_value = "",
        value_delimiter = ',', value_parser = parse_label
    )]
    pub members: Option<Vec<Label>>,
    /// Join this group of sessions, and wait for all of them
    #[arg(long, value_name = "NAME", group = "parties")]
    pub group: Option<String>,
    /// A rendezvous: take in up to this many participants; further ones wait as spares
    #[arg(long, value_name = "COUNT", group = "parties", value_parser = clap::value_parser!(u32).range(1..), requires = "least")]
    pub most: Option<u32>,
    /// With --group or --most: wait for at least this many participants [default with --group: 1]
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["count", "members"])]
    pub least: Option<u32>,
    /// With --most: once --least are there, wait this long for more
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, conflicts_with_all = ["count", "members", "group"])]
    pub last_call: Option<Duration>,
    /// Give this text to all participants, and get theirs
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    pub value: Option<OsString>,
    /// Generation to pass: one more than the last. If it was passed meanwhile, return at once
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    pub generation: Option<u64>,
    /// Also wait for each other after the commands have ended; if one fails, all fail
    #[arg(long, requires = "command", conflicts_with = "stays_open")]
    pub double: bool,
    /// Stay open once all have arrived: later participants pass at once
    #[arg(long)]
    pub stays_open: bool,
    /// Name of this participant, as in worker-3: after a restart it takes over its own place
    #[arg(long, value_name = "NAME", default_value = "")]
    pub participant: String,
    /// Effect of a participant that leaves before all have arrived
    #[arg(long, value_enum, default_value_t = Departure::Abort)]
    pub departure: Departure,
    /// Time limit from the first arrival until all have arrived; after that, nobody passes. A rendezvous goes on without a late minority
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub deadline: Option<Duration>,
    /// How long to wait.
    #[command(flatten)]
    pub wait: WaitArgs,
    /// The session.
    #[command(flatten)]
    pub session: SessionArgs,
    /// Command to run once all have arrived, and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

/// A label and its value; none for a flag without a value.
pub type Label = Option<(String, String)>;

fn parse_label(text: &str) -> Result<Label, String> {
    if text.is_empty() {
        return Ok(None);
    }
    let (name, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not LABEL=VALUE"))?;
    Ok(Some((name.to_owned(), value.to_owned())))
}

/// Effect of a participant that leaves before all have arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Departure {
    /// Nobody passes
    Abort,
    /// Another participant must take its place
    Wait,
    /// The barrier waits for one participant fewer
    Shrink,
}

impl From<Departure> for DeparturePolicy {
    fn from(departure: Departure) -> Self {
        match departure {
            Departure::Abort => Self::Abort,
            Departure::Wait => Self::Wait,
            Departure::Shrink => Self::Shrink,
        }
    }
}
