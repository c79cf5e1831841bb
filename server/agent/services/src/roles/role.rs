//! `quorated role VERB FOLDER`: the commands of a role's runner. They act on the replica in that folder.

use std::{collections::BTreeMap, env, path::Path, process::ExitCode};

use quorate_processes::{Action, kill_processes, notify, run_action};

/// The variables that the commands of a replica get from its role.
const ROLE_VARIABLES: [&str; 2] = ["QUORATE_TOKEN", "QUORATE_EPOCH"];

/// Runs the command. The reason of a failure goes to the log and to the runner.
pub fn main() -> ExitCode {
    let arguments: Vec<String> = env::args().skip(2).collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.map_err(|error| error.to_string()).and_then(|runtime| runtime.block_on(run(&arguments))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("{reason}");
            let _ = notify(&format!("STATUS={reason}"));
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &[String]) -> Result<(), String> {
    let [verb, folder] = arguments else { return Err("expected `promote|demote|kill FOLDER`".to_owned()) };
    let folder = Path::new(folder);
    let action = match verb.as_str() {
        "promote" => Action::Promote,
        "demote" => Action::Demote,
        "kill" => kill_processes(folder).await.map(|()| Action::Release)?,
        _ => return Err(format!("{verb:?} is none of promote, demote and kill")),
    };
    let variables: BTreeMap<_, _> =
        ROLE_VARIABLES.into_iter().filter_map(|name| Some((name.to_owned(), env::var(name).ok()?))).collect();
    let name = if action == Action::Promote { "promote" } else { "demote" };
    run_action(folder, action, variables).await.map(drop).map_err(|reason| format!("{name} failed: {reason}"))
}
