//! `quorate service logs`: prints the output of a service.

use std::time::Duration;

use quorate::v1;

use crate::app::App;
use crate::args::{InstanceName, LogsArgs};
use crate::failure::Failure;
use crate::signals::until_interrupted;
use crate::words::clean;
use crate::{json, text::services as text};

/// Time for which one call waits for more output.
const WAIT: Duration = Duration::from_secs(10);
/// Number of lines shown with the reasons why a service does not run.
const FEW: u32 = 5;

pub async fn run(app: App, args: LogsArgs) -> Result<(), Failure> {
    if args.follow { until_interrupted(show(app, args)).await } else { show(app, args).await }
}

async fn show(mut app: App, args: LogsArgs) -> Result<(), Failure> {
    let InstanceName { service, index } = args.instance;
    let lines = Some(args.lines);
    let mut request =
        v1::ReadServiceOutputRequest { service, instance: index, node_name: args.node, lines, ..Default::default() };
    let mut silent = Vec::new();
    loop {
        let answer = app.client.service_output(request.clone()).await?;
        for line in &answer.lines {
            app.out.show_line(&json::OutputLine::from(line), |_| text::line(line))?;
        }
        if answer.silent_nodes != silent {
            silent = answer.silent_nodes;
            warn(&silent);
        }
        if !args.follow {
            return Ok(());
        }
        request.after = answer.next;
        request.wait = WAIT.try_into().ok();
    }
}

fn warn(silent: &[String]) {
    if !silent.is_empty() {
        let names: Vec<String> = silent.iter().map(|name| clean(name)).collect();
        eprintln!("quorate: no answer from {}: the output from there is missing", names.join(", "));
    }
}

/// Returns the last few lines of output; empty if the call fails.
pub async fn last(app: &App, service: &str) -> Vec<v1::OutputLine> {
    let request = v1::ReadServiceOutputRequest { service: service.to_owned(), lines: Some(FEW), ..Default::default() };
    app.client.service_output(request).await.map(|answer| answer.lines).unwrap_or_default()
}
