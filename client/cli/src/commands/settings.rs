//! `quorate settings`: lists and changes the cluster's settings.

use crate::app::App;
use crate::args::{SettingsArgs, SettingsChange};
use crate::failure::Failure;
use crate::{json, text};

/// Applies the requested change, if any, and lists the settings.
pub async fn run(mut app: App, args: SettingsArgs) -> Result<(), Failure> {
    match args.change {
        Some(SettingsChange::Set { value, .. }) if value.is_empty() => {
            return Err(Failure::Usage("a value must not be empty: `unset` removes a setting".to_owned()));
        }
        Some(SettingsChange::Set { name, value }) => drop(app.client.set_setting(&name, &value).await?),
        Some(SettingsChange::Unset { name }) => drop(app.client.set_setting(&name, "").await?),
        None => {}
    }
    let response = app.client.settings().await?;
    app.report_with(&json::Settings::from(&response), |paint| text::history::settings(&response, paint))
}
