//! Prints the progress of a long step on standard error.

use std::time::Duration;

use tokio::time::timeout;

use crate::app::App;

/// Time before the first line, and between two lines.
pub const INTERVAL: Duration = Duration::from_secs(5);

/// Runs `work`, and prints `line` from time to time, unless the output is JSON.
pub async fn show<T>(app: &App, work: impl Future<Output = T>, line: impl Fn() -> String) -> T {
    let mut work = std::pin::pin!(work);
    loop {
        match timeout(INTERVAL, &mut work).await {
            Ok(result) => return result,
            Err(_) if app.out.is_json() => {}
            Err(_) => eprintln!("{}", line()),
        }
    }
}
