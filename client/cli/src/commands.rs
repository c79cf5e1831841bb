//! Dispatch of the CLI commands. Each command has its own file, beside some shared helpers.

mod access;
mod admission;
mod agent;
mod attributes;
mod backup;
mod barrier;
mod certificate;
mod completions;
mod elect;
mod etcd;
mod event_filter;
mod events;
mod explain;
mod fence;
mod follow_events;
mod force;
mod form;
mod free;
mod grant;
mod held_session;
mod history;
mod import;
mod links;
mod lock;
mod lockouts;
mod logs;
mod maintenance;
mod man;
mod members;
mod membership;
mod names;
mod nodes;
mod once;
mod quorum;
mod recovery;
mod recovery_wait;
mod restore;
mod retry;
mod services;
mod sessions;
mod settings;
mod shutdown;
mod sites;
mod status;
mod switchover;
mod top;
mod upgrade;
mod values;
mod voters;

use quorate::WatchStatus;

use crate::app::App;
use crate::args::values::ValueAction;
use crate::args::{AgentArgs, Cli, Command, GlobalArgs};
use crate::failure::Failure;
use crate::formatting::{escape, short_duration};
use crate::output::{Output, Paint, Tone};

/// Default time for the deletion of a range, which the cluster counts first.
const RANGE_DELETION_TIMEOUT: std::time::Duration = std::time::Duration::from_mins(2);

/// Runs the command that the command line selects.
pub async fn run(cli: Cli) -> Result<(), Failure> {
    match &cli.command {
        Command::Completions(args) => return completions::run(args.shell),
        Command::Man(args) => return man::run(args.all.as_deref()),
        Command::Import(args) => return import::run(Output::new(cli.global.output, cli.global.color), args),
        Command::Backup(args) if args.verify => {
            return backup::verify(Output::new(cli.global.output, cli.global.color), args);
        }
        _ => {}
    }
    cli.global.at.iter().for_each(|level| crate::hints::set_level(level));
    let mut app = match cli.command {
        Command::Status(_)
        | Command::Top(_)
        | Command::Links(_)
        | Command::Upgrade(_)
        | Command::Leave(_)
        | Command::Form
        | Command::ForceNewCluster(_) => App::without_warnings(&cli.global)?,
        Command::Value(ValueAction::Delete(ref args)) if args.prefix || args.all => App::new(&GlobalArgs {
            timeout: cli.global.timeout.or(Some(RANGE_DELETION_TIMEOUT)),
            ..cli.global.clone()
        })?,
        _ => App::new(&cli.global)?,
    };
    // The other commands print user data, which the rewriting of hints must not alter.
    if matches!(
        cli.command,
        Command::Status(_)
            | Command::Top(_)
            | Command::Quorum(_)
            | Command::Voters(_)
            | Command::Explain(_)
            | Command::Links(_)
            | Command::ForceNewCluster(_)
            | Command::Free(_)
            | Command::Service(_)
            | Command::Recovery(_)
            | Command::Drain(_)
            | Command::Undrain(_)
            | Command::Maintenance(_)
            | Command::Fence(_)
            | Command::Agent(AgentArgs { config: false })
    ) {
        app.out.qualify_hints();
    }
    match cli.command {
        Command::Status(args) => status::run(app, args, &cli.global).await,
        Command::Top(args) => top::run(app, args, &cli.global).await,
        Command::Members(args) => members::run(app, args).await,
        Command::Sites => sites::run(app, cli.global).await,
        Command::Quorum(args) => quorum::run(app, args).await,
        Command::Voters(args) => voters::run(app, args).await,
        Command::Explain(args) => explain::run(app, args).await,
        Command::Nodes => nodes::run(app).await,
        Command::Node(action) => admission::run(app, action).await,
        Command::Links(args) => links::run(app, args).await,
        Command::Events(args) => events::run(app, args).await,
        Command::History(args) => history::run(app, args).await,
        Command::Settings(args) => settings::run(app, args).await,
        Command::Access(args) => access::run(app, args.action).await,
        Command::Upgrade(args) => upgrade::run(app, args, cli.global).await,
        Command::Backup(args) => backup::run(app, args).await,
        Command::Restore(args) => restore::run(app, args).await,
        Command::Form => form::run(app).await,
        Command::ForceNewCluster(args) => force::run(app, args).await,
        Command::Lock(args) => lock::run(app, args).await,
        Command::Elect(args) => elect::run(app, args).await,
        Command::Names(args) => names::list(app, args).await,
        Command::Bind(args) => names::bind(app, args).await,
        Command::Watch(args) => names::watch(app, args).await,
        Command::Barrier(action) => barrier::run(app, action).await,
        Command::Value(action) => values::run(app, action).await,
        Command::Once(args) => once::run(app, args).await,
        Command::Sessions(args) => sessions::run(app, args).await,
        Command::Free(args) => free::run(app, args).await,
        Command::Service(action) => services::run(app, action).await,
        Command::Recovery(args) => recovery::run(app, args).await,
        Command::Drain(args) => recovery::drain(app, args).await,
        Command::Undrain(args) => recovery::undrain(app, args).await,
        Command::Maintenance(action) => maintenance::run(app, action).await,
        Command::Fence(action) => fence::run(app, action).await,
        Command::Attribute(action) => attributes::run(app, action).await,
        Command::Shutdown { yes, end_quorum } => shutdown::run(app, yes, end_quorum, cli.global).await,
        Command::Agent(args) => agent::run(app, args).await,
        Command::Leave(args) => membership::leave(app, args).await,
        Command::Evict(args) => membership::evict(app, args).await,
        Command::Readmit(args) => membership::readmit(app, args).await,
        Command::Completions(_) | Command::Man(_) | Command::Import(_) => Ok(()),
    }
}

/// Returns a line for the screen of a watch that has no connection; empty while it has one.
fn disconnected_note(status: &WatchStatus, paint: Paint) -> String {
    let WatchStatus::Connecting { since, failed } = status else { return String::new() };
    let cause = failed.as_ref().map_or_else(String::new, |tried| format!(" ({})", escape(&tried.to_string())));
    paint.text(format!("not connected for {}{cause}", short_duration(since.elapsed())), Tone::Bad) + "\n"
}
