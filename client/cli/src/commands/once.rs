//! `quorate once`: runs a job on only one machine in each period.

mod record;
mod turns;

use quorate::Reason;
use rustix::system::uname;

use crate::app::App;
use crate::args::values::OnceArgs;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::text::values as text;

/// Prefix of the values that record jobs.
const RECORD_PREFIX: &str = "once/";
/// Prefix of the paths that belong to services.
const SERVICES_PREFIX: &str = "services/";
/// Suffix of the value that marks a job as unfinished.
pub const MARKER_SUFFIX: &str = "/.pending";

/// Runs the command if no other machine has run it in this period.
pub async fn run(mut app: App, args: OnceArgs) -> Result<(), Failure> {
    // The path depends only on the arguments. If it followed the caller's account, two callers would each run the job.
    let scope = args.service.as_ref().map(|service| format!("{SERVICES_PREFIX}{service}/")).unwrap_or_default();
    let path = format!("{scope}{RECORD_PREFIX}{}", args.name);
    let owner = format!("{}, process {}", uname().nodename().to_string_lossy(), std::process::id());
    let may_need_scope = args.service.is_none() && std::env::var_os("QUORATE_SERVICE").is_some();
    let has_run = turns::run(&app.client, &args, &path, &owner).await.map_err(|failure| match failure {
        Failure::Call(error) if may_need_scope && error.reason() == Some(&Reason::AccessDenied) => {
            Failure::Advised { error, advice: "or add --service NAME, which keeps the job below services/NAME" }
        }
        failure => failure,
    })?;
    if !has_run && app.out.is_terminal() {
        let record = app.client.value(&path).await?;
        app.out.text(&text::skip_reason(&escape(&args.name), record.as_ref()))?;
    }
    Ok(())
}

/// Returns whether a value belongs to a job.
pub fn is_record(path: &str) -> bool {
    let in_service = path.strip_prefix(SERVICES_PREFIX).and_then(|rest| rest.split_once('/'));
    in_service.map_or(path, |(_, rest)| rest).starts_with(RECORD_PREFIX)
}

#[cfg(test)]
mod tests {
    use super::is_record;

    #[test]
    fn records_are_found_also_below_a_service() {
        assert_eq!(["once/a", "services/web/once/a/.pending"].map(is_record), [true; 2]);
        assert_eq!(["once", "app/once/a", "services/once/a"].map(is_record), [false; 3]);
    }
}
