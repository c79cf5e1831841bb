//! `quorate service logs`: prints the output of a service.

use std::time::Duration;

use quorate::v1;

use crate::app::App;
use crate::args::{InstanceName, LogsArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::signals::until_interrupted;
use crate::{json, text::services as text};

/// Time for which one call waits for more output.
const LONG_POLL_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of lines shown with the reasons why a service does not run.
const TAIL_LINES: u32 = 5;

pub async fn run(app: App, args: LogsArgs) -> Result<(), Failure> {
    if args.follow { until_interrupted(show(app, args)).await } else { show(app, args).await }
}

async fn show(mut app: App, args: LogsArgs) -> Result<(), Failure> {
    let InstanceName { service, index } = args.instance;
    let lines = Some(args.lines);
    let mut request =
        v1::ReadServiceOutputRequest { service, instance: index, node_name: args.node, lines, ..Default::default() };
    let mut silent_nodes = Vec::new();
    loop {
        let response = app.client.service_output(request.clone()).await?;
        for line in &response.lines {
            app.out.show_line(&json::OutputLine::from(line), |_| text::output_line(line))?;
        }
        let gap = (!response.silent_nodes.is_empty()).then(|| {
            escape(&format!("no answer from {}: the output from there is missing", response.silent_nodes.join(", ")))
        });
        if !args.follow {
            return gap.map_or(Ok(()), |text| Err(Failure::Incomplete(text)));
        }
        if let Some(text) = gap.filter(|_| response.silent_nodes != silent_nodes) {
            app.out.warn("silent_nodes", &text);
        }
        silent_nodes = response.silent_nodes;
        request.after = response.next;
        request.wait = LONG_POLL_TIMEOUT.try_into().ok();
    }
}

/// Returns the last few lines of output on a node, or on all if its name is empty; none if the call fails.
pub async fn last_lines(app: &App, service: &str, node_name: String) -> Vec<v1::OutputLine> {
    let (service, lines) = (service.to_owned(), Some(TAIL_LINES));
    let request = v1::ReadServiceOutputRequest { service, node_name, lines, ..Default::default() };
    app.client.service_output(request).await.map(|response| response.lines).unwrap_or_default()
}
