//! Arguments of the commands for durable values.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand, value_parser};
use quorate::{ReadOptions, ValueRange, v1};

use super::coordination::SessionArgs;
use super::etcd::{COPY_EXAMPLES, CopyArgs};
use crate::edits::{changed_at, held_under};

pub const VALUE_EXAMPLES: &str = "\
A value has up to 1 MiB and stays until it is deleted or its lease ends, even if all machines lose power.

Examples:
  quorate value put config/mode fast
  quorate value put config/nginx --file nginx.conf
  quorate value get config/nginx > nginx.conf
  quorate value list config/
  quorate value watch config/
  quorate value delete config/mode";

pub const PUT_EXAMPLES: &str = "\
Use --fenced in the command of `quorate lock` or `quorate elect`: then the value is set only while the lock is still held, \
or the election still won. When a condition does not hold, nothing is changed, and the exit code is 5.

Examples:
  quorate value put config/mode fast
  tar c site | quorate value put site --file -
  quorate value put counter 8 --if-revision 17
  quorate value put alerts/muted yes --ttl 2h
  quorate lock db/migrate -- quorate value put db/schema 42 --fenced";

pub const TXN_EXAMPLES: &str = "\
All changes are made, or none. When a condition does not hold, none is, and the exit code is 5.

Examples:
  quorate value txn --put a=1 --put b=2 --delete c
  quorate value txn --if a=17 --if-absent b --put b=1 --put-file site=./site.tar";

const DELETE_EXAMPLES: &str = "\
All values of a prefix are deleted in one revision. The prefix is plain text: app also matches apple/x.

Examples:
  quorate value delete config/mode --if-revision 17
  quorate value delete --prefix config/
  quorate value delete --prefix log/ --end log/2026";

const LEASE_EXAMPLES: &str = "\
When a lease expires or is revoked, all its values are deleted in one revision. A lease survives restarts of all agents.

Examples:
  quorate value lease grant 10m
  quorate value put workers/a up --lease $lease
  quorate value lease renew $lease";

const TRANSFER_EXAMPLES: &str = "\
An export has the paths and bytes of values at one revision, as one JSON object a line. An import copies the file to TMPDIR \
and checks all of it. Then it sets the values, in transactions of up to 128 values or 1 MiB, and deletes none. They get \
new revisions. A file with leases, or with jobs of `quorate once`, needs a flag.

Examples:
  quorate value export config/ --file config.jsonl
  quorate value import config.jsonl --dry-run
  quorate value export | quorate value import - --endpoint 10.0.1.1:7401";

pub const ONCE_EXAMPLES: &str = "\
Set up a job of cron or of a systemd timer on several machines, so that the failure of one machine does not stop it. \
One machine runs the command in each period. The others wait, and exit with 0 when it has succeeded. Periods go by the \
clock in UTC: 1h begins at each full hour. For clocks that differ, a period begins a tenth early, 30 s at most.

A run never starts beside the last one: it holds a lock, and is stopped if no agent answers within --ttl. If the command \
fails or its machine dies, the others exit with 10, since the job may have done a part of its work. With --retry, the \
next one runs it instead. `quorate value get once/NAME` says which machine ran it last.

Examples:
  quorate once backup --every 1day -- ./backup.sh
  quorate once report --every 1h --retry -- ./report";

/// The subcommands of `quorate value`.
#[derive(Debug, Subcommand)]
pub enum ValueAction {
    /// Write a value to standard output, unchanged
    #[command(after_help = "Examples:\n  quorate value get config/mode\n  quorate value get config/mode -o json")]
    Get {
        /// Path of the value
        path: String,
        /// The state to read.
        #[command(flatten)]
        read: ReadArgs,
        /// Read the keys of etcd's clients instead of values
        #[arg(long, conflicts_with = "local")]
        etcd: bool,
    },
    /// Set a value
    #[command(after_help = PUT_EXAMPLES)]
    Put(PutArgs),
    /// Delete a value, or all values with a prefix
    #[command(after_help = DELETE_EXAMPLES)]
    Delete(DeleteArgs),
    /// List the values whose paths begin with a prefix
    #[command(after_help = "Examples:\n  quorate value list config/\n  quorate value list --paths-only --revision 17")]
    List {
        /// The values to list.
        #[command(flatten)]
        selection: SelectionArgs,
        /// Print only the paths, one a line
        #[arg(long)]
        paths_only: bool,
        /// Read the keys of etcd's clients instead of values
        #[arg(long, conflicts_with = "local")]
        etcd: bool,
    },
    /// Count the values whose paths begin with a prefix
    #[command(after_help = "Examples:\n  quorate value count jobs/\n  quorate value count log/ --end log/2026")]
    Count {
        /// The values to count.
        #[command(flatten)]
        selection: SelectionArgs,
        /// Read the keys of etcd's clients instead of values
        #[arg(long, conflicts_with = "local")]
        etcd: bool,
    },
    /// Show the current values, then each change, until Ctrl-C
    #[command(after_help = "Examples:\n  quorate value watch config/\n  quorate value watch config/mode --exact")]
    Watch(WatchArgs),
    /// Set and delete several values at once, or none
    #[command(after_help = TXN_EXAMPLES)]
    Txn(TxnArgs),
    /// Grant, renew, show and revoke leases, with which values expire
    #[command(subcommand, after_help = LEASE_EXAMPLES)]
    Lease(LeaseAction),
    /// Write values to a file that `import` reads
    #[command(after_help = TRANSFER_EXAMPLES)]
    Export(ExportArgs),
    /// Set the values of a file that `export` wrote
    #[command(after_help = TRANSFER_EXAMPLES)]
    Import(ImportArgs),
    /// Copy the keys of a running etcd, for programs that move to the etcd listener
    #[command(after_help = COPY_EXAMPLES)]
    CopyEtcd(CopyArgs),
}

/// Commands for leases.
#[derive(Debug, Subcommand)]
pub enum LeaseAction {
    /// Grant a lease, and print its id
    Grant {
        /// Time to live: 1s to 365days
        #[arg(value_parser = parse_ttl)]
        ttl: Duration,
    },
    /// Start the time to live of a lease again
    Renew {
        /// Id of the lease
        id: u64,
    },
    /// Show the remaining time of a lease
    Show {
        /// Id of the lease
        id: u64,
    },
    /// End a lease, and delete its values
    Revoke {
        /// Id of the lease
        id: u64,
    },
}

/// Flags of all reads.
#[derive(Debug, Args)]
pub struct ReadArgs {
    /// Read the state of this revision, 1 or more [default: the current one]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub revision: Option<u64>,
    /// Read the agent's own copy, which may be out of date; works without quorum at a voter
    #[arg(long)]
    pub local: bool,
}

impl ReadArgs {
    pub fn options(&self) -> ReadOptions {
        ReadOptions::new().revision(self.revision.unwrap_or_default()).local(self.local)
    }
}

/// Bounds of a range. An empty one is refused: an unset variable of a script must not widen a deletion.
#[derive(Debug, Args)]
pub struct BoundArgs {
    /// Only this path and those after it, in the order of bytes
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    pub start: Option<String>,
    /// Only the paths before this one
    #[arg(long, value_name = "PATH", value_parser = NonEmptyStringValueParser::new())]
    pub end: Option<String>,
}

impl BoundArgs {
    pub fn narrow(&self, range: ValueRange) -> ValueRange {
        range.start(self.start.clone().unwrap_or_default()).end(self.end.clone().unwrap_or_default())
    }
}

/// Flags of `value list`, `count` and `export`.
#[derive(Debug, Args)]
pub struct SelectionArgs {
    /// Prefix of the paths; empty for all
    #[arg(default_value = "")]
    pub prefix: String,
    #[command(flatten)]
    pub bounds: BoundArgs,
    /// The state to read.
    #[command(flatten)]
    pub read: ReadArgs,
}

impl SelectionArgs {
    pub fn range(&self) -> ValueRange {
        self.bounds.narrow(ValueRange::prefix(&self.prefix))
    }
}

/// Flags of `value watch`.
#[derive(Debug, Args)]
pub struct WatchArgs {
    /// Prefix of the paths [default: all paths]
    pub prefix: Option<String>,
    /// Watch only the path that equals PREFIX
    #[arg(long, requires = "prefix")]
    pub exact: bool,
    /// Resume after this cursor, which -o json prints
    #[arg(long, allow_hyphen_values = true)]
    pub cursor: Option<String>,
    /// Start with the changes after this revision, instead of the current values; 0 starts with those
    #[arg(long, value_name = "REVISION", conflicts_with = "cursor")]
    pub after_revision: Option<u64>,
    /// Show the value that each change replaced
    #[arg(long)]
    pub previous: bool,
}

/// Flags of `value export`.
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// The values to export.
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// File to write; - for standard output
    #[arg(short, long, default_value = "-")]
    pub file: PathBuf,
    /// Overwrite the file if it exists
    #[arg(long)]
    pub force: bool,
    /// Accept an export that lacks the paths which the access rules hide from you
    #[arg(long)]
    pub allow_incomplete: bool,
}

/// Flags of `value import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// File to read; - for standard input
    pub file: PathBuf,
    /// Only check the file; needs no agent
    #[arg(long)]
    pub dry_run: bool,
    /// Import values that had a lease, although they will no longer expire
    #[arg(long)]
    pub drop_leases: bool,
    /// Import the records of `quorate once`, although their jobs will count as done in the current period
    #[arg(long)]
    pub mark_jobs_done: bool,
}

/// Flags of `value delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Path of the value
    #[arg(required_unless_present = "all")]
    pub path: Option<String>,
    /// Delete all values whose paths begin with PATH
    #[arg(long)]
    pub prefix: bool,
    /// Bounds for `prefix` and `all`.
    #[command(flatten)]
    pub bounds: BoundArgs,
    /// Delete all values of the cluster, or all between --start and --end; asks first
    #[arg(long, conflicts_with_all = ["path", "prefix"])]
    pub all: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Only when the value was last changed at this revision
    #[arg(long, value_name = "REVISION", conflicts_with_all = ["prefix", "all"])]
    pub if_revision: Option<u64>,
    /// Further conditions.
    #[command(flatten)]
    pub conditions: ConditionArgs,
}

/// Flags of `value put`.
#[derive(Debug, Args)]
pub struct PutArgs {
    /// Path of the value
    pub path: String,
    /// The value, as text
    #[arg(required_unless_present = "file")]
    pub value: Option<String>,
    /// Read the value from a file; - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "value")]
    pub file: Option<PathBuf>,
    /// Only when the value was last changed at this revision
    #[arg(long, value_name = "REVISION", conflicts_with = "if_absent")]
    pub if_revision: Option<u64>,
    /// Only when the value does not exist
    #[arg(long)]
    pub if_absent: bool,
    /// Delete the value after this time: 1s to 365days
    #[arg(long, value_name = "DURATION", value_parser = parse_ttl, conflicts_with = "lease")]
    pub ttl: Option<Duration>,
    /// Delete the value when this lease ends
    #[arg(long, value_name = "ID", value_parser = value_parser!(u64).range(1..))]
    pub lease: Option<u64>,
    /// Further conditions of the change.
    #[command(flatten)]
    pub conditions: ConditionArgs,
}

/// Names that must be held.
#[derive(Debug, Args)]
pub struct ConditionArgs {
    /// Only while all locks, elections and names around this command are held
    #[arg(long)]
    pub fenced: bool,
    /// With --fenced: go on although grants of another cluster or level cannot be checked
    #[arg(long, requires = "fenced")]
    pub allow_unchecked_grants: bool,
    /// Only while this lock, election or name is held under this token; may be repeated
    #[arg(long = "held", value_name = "NAME=EPOCH.COUNTER", value_parser = parse_held_condition)]
    pub held: Vec<v1::ValueCondition>,
}

/// Flags of `value txn`.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("edits").required(true).multiple(true)))]
pub struct TxnArgs {
    /// Set a value; may be repeated
    #[arg(long, value_name = "PATH=VALUE", group = "edits", value_parser = parse_pair)]
    pub put: Vec<(String, String)>,
    /// Set a value to the content of a file; may be repeated
    #[arg(long, value_name = "PATH=FILE", group = "edits", value_parser = parse_pair)]
    pub put_file: Vec<(String, String)>,
    /// Delete a value; may be repeated
    #[arg(long, value_name = "PATH", group = "edits")]
    pub delete: Vec<String>,
    /// Only when this value was last changed at this revision; may be repeated
    #[arg(long = "if", value_name = "PATH=REVISION", value_parser = parse_revision_condition)]
    pub unchanged: Vec<v1::ValueCondition>,
    /// Only when the value does not exist; may be repeated
    #[arg(long, value_name = "PATH")]
    pub if_absent: Vec<String>,
    /// Delete the values that are set when this lease ends
    #[arg(long, value_name = "ID", value_parser = value_parser!(u64).range(1..))]
    pub lease: Option<u64>,
    /// Further conditions of the change.
    #[command(flatten)]
    pub conditions: ConditionArgs,
}

/// Flags of `once`.
#[derive(Debug, Args)]
pub struct OnceArgs {
    /// Name of the job, the same on all machines
    pub name: String,
    /// The period in which it is run once, as in 1h or 1day
    #[arg(long, value_name = "DURATION", value_parser = parse_period)]
    pub every: Duration,
    /// Run the command again in this period if a run has failed, or its machine has died; it must be safe to repeat
    #[arg(long)]
    pub retry: bool,
    /// Keep the job's record and lock below services/NAME, which that service may use without a rule
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub service: Option<String>,
    /// The session that holds the job's lock.
    #[command(flatten)]
    pub session: SessionArgs,
    /// Command to run, and its arguments
    #[arg(last = true, value_name = "COMMAND", required = true)]
    pub command: Vec<OsString>,
}

/// Splits `PATH=VALUE` at the first `=`: the value may contain others.
fn parse_pair(text: &str) -> Result<(String, String), String> {
    let (path, value) = text.split_once('=').ok_or_else(|| format!("{text:?} is not PATH=VALUE"))?;
    Ok((path.to_owned(), value.to_owned()))
}

fn parse_revision_condition(text: &str) -> Result<v1::ValueCondition, String> {
    let (path, revision) = text.rsplit_once('=').ok_or_else(|| format!("{text:?} is not PATH=REVISION"))?;
    let revision = revision.parse().map_err(|_| format!("{revision:?} is not a revision"))?;
    Ok(changed_at(path, revision))
}

fn parse_held_condition(text: &str) -> Result<v1::ValueCondition, String> {
    let (path, token) = text.rsplit_once('=').ok_or_else(|| format!("{text:?} is not NAME=EPOCH.COUNTER"))?;
    held_under(path, token)
}

/// Refuses the periods with which a job would be skipped or repeated.
fn parse_period(text: &str) -> Result<Duration, String> {
    // The lengths of `1month` and `1year`.
    const MONTH_SECONDS: u64 = 2_630_016;
    const YEAR_SECONDS: u64 = 31_557_600;
    let period = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let problem = match period.as_secs() {
        0 => "with a period below 1s, every machine may run the job: to take turns, use `quorate lock`",
        YEAR_SECONDS => "a year is 365.25 days here, so a yearly job can be skipped: use 364days",
        seconds if seconds.is_multiple_of(MONTH_SECONDS) => {
            "a month is 30.44 days here, so a monthly job can be skipped: use 27days for each month"
        }
        _ => return Ok(period),
    };
    Err(problem.to_owned())
}

fn parse_ttl(text: &str) -> Result<Duration, String> {
    let ttl = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let allowed = Duration::from_secs(1)..=Duration::from_secs(365 * 24 * 3600);
    if allowed.contains(&ttl) { Ok(ttl) } else { Err("allowed is 1s to 365days".to_owned()) }
}
