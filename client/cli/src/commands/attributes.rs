//! `quorate attribute`: lists, sets and deletes the attributes of resource agents.

use quorate::v1;

use crate::app::App;
use crate::args::{AttributeAction, AttributeKeyArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::json;
use crate::text::roles as text;

pub async fn run(mut app: App, action: AttributeAction) -> Result<(), Failure> {
    match action {
        AttributeAction::List { name, node } => {
            let mut response = app.client.attributes(&name.unwrap_or_default()).await?;
            response.attributes.retain(|entry| node.as_ref().is_none_or(|node| entry.node_name == *node));
            let text = |paint| text::attributes(&response.attributes, paint);
            Ok(app.out.show(&json::Attributes::from(&response), text)?)
        }
        AttributeAction::Set { key, value } => {
            let attribute = to_message(key, value);
            let response = app.client.set_attribute(attribute.clone()).await?;
            let text = format!("{} is set", describe(&attribute));
            app.report(&json::AttributeChange::new(&attribute, false, &response), &text)
        }
        AttributeAction::Delete(key) => {
            let attribute = to_message(key, String::new());
            let is_same = |other: &v1::Attribute| {
                (&other.node_name, other.until_reboot) == (&attribute.node_name, attribute.until_reboot)
            };
            let exists = app.client.attributes(&attribute.name).await?.attributes.iter().any(is_same);
            let response = app.client.delete_attribute(attribute.clone()).await?;
            let result = if exists { "is deleted" } else { "was not set; see `quorate attribute list`" };
            let text = format!("{} {result}", describe(&attribute));
            app.report(&json::AttributeChange::new(&attribute, true, &response), &text)
        }
    }
}

fn to_message(key: AttributeKeyArgs, value: String) -> v1::Attribute {
    v1::Attribute { name: key.name, node_name: key.node.unwrap_or_default(), until_reboot: key.until_reboot, value }
}

/// Names an attribute with its owner and its lifetime, since these tell attributes of one name apart.
fn describe(attribute: &v1::Attribute) -> String {
    let owner = if attribute.node_name.is_empty() { "the cluster" } else { &attribute.node_name };
    let lifetime = if attribute.until_reboot { "until reboot" } else { "permanent" };
    escape(&format!("{} of {owner} ({lifetime})", attribute.name))
}
