//! Arguments of `quorate events` and `quorate history`.

use clap::{Args, ValueEnum};
use quorate::v1::{EventKind, HistoryKind};

use crate::since::Since;

/// Flags of `events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Keep printing new events until Ctrl-C
    #[arg(short, long)]
    pub follow: bool,
    /// Start after the cursor of an earlier event, a duration ago (10m) or at a time (2026-11-22T12:00:00Z)
    ///
    /// Any other text is read as a cursor; the prefix `cursor:` makes that explicit. Times
    /// are compared with the wall clocks of the controllers.
    #[arg(long, value_name = "CURSOR|DURATION|TIME")]
    pub since: Option<Since>,
    /// Only events of this kind; may be repeated or a comma-separated list
    #[arg(long = "kind", value_enum, value_name = "KIND", value_delimiter = ',')]
    pub kinds: Vec<EventKindArg>,
    /// Only events of names and barriers whose paths begin with this
    #[arg(long, value_name = "PREFIX", default_value = "")]
    pub path_prefix: String,
}

/// A kind of event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EventKindArg {
    /// A view was installed
    View,
    /// The answering node left its view
    #[value(alias = "transition_started")]
    TransitionStarted,
    /// Every member has installed the view
    #[value(alias = "view_stable")]
    ViewStable,
    /// The answering node was granted quorum, or lost it
    Quorum,
    /// A session was opened or ended
    Session,
    /// A name was bound, granted, changed or released
    Name,
    /// A barrier changed
    Barrier,
    /// Service or recovery status changed
    Recovery,
    /// The answering agent refused calls; only on request, and needs the right root
    Refusal,
}

impl From<EventKindArg> for EventKind {
    fn from(kind: EventKindArg) -> Self {
        match kind {
            EventKindArg::View => Self::View,
            EventKindArg::TransitionStarted => Self::TransitionStarted,
            EventKindArg::ViewStable => Self::ViewStable,
            EventKindArg::Quorum => Self::Quorum,
            EventKindArg::Session => Self::Session,
            EventKindArg::Name => Self::Name,
            EventKindArg::Barrier => Self::Barrier,
            EventKindArg::Recovery => Self::Recovery,
            EventKindArg::Refusal => Self::Refusal,
        }
    }
}

/// Flags of `history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// Start a duration ago (12h) or at a time (2026-11-22T22:00:00Z), by the clock of the node that wrote the record
    #[arg(long, value_name = "DURATION|TIME", value_parser = Since::parse_time)]
    pub since: Option<Since>,
    /// End a duration ago or at a time
    #[arg(long, value_name = "DURATION|TIME", value_parser = Since::parse_time)]
    pub until: Option<Since>,
    /// Only records of this kind; may be repeated or a comma-separated list
    #[arg(long = "kind", value_enum, value_name = "KIND", value_delimiter = ',')]
    pub kinds: Vec<HistoryKindArg>,
    /// Show only this many of the latest records
    #[arg(long, value_name = "COUNT")]
    pub last: Option<usize>,
}

/// A kind of record in the history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HistoryKindArg {
    /// A view was formed
    View,
    /// Quorum was granted
    Grant,
    /// An operator changed a setting, or how voters are chosen
    Setting,
    /// A node was evicted or readmitted
    Eviction,
    /// A backup was restored
    Restore,
    /// An operator forced a new cluster
    Forced,
    /// The access rules changed, or an operator did something that has no other record
    Action,
    /// Calls were refused; only on request and alone, and needs the right root
    Refusal,
}

impl From<HistoryKindArg> for HistoryKind {
    fn from(kind: HistoryKindArg) -> Self {
        match kind {
            HistoryKindArg::View => Self::View,
            HistoryKindArg::Grant => Self::Grant,
            HistoryKindArg::Setting => Self::Setting,
            HistoryKindArg::Eviction => Self::Eviction,
            HistoryKindArg::Restore => Self::Restore,
            HistoryKindArg::Action => Self::Action,
            HistoryKindArg::Refusal => Self::Refusal,
            HistoryKindArg::Forced => Self::Forced,
        }
    }
}
