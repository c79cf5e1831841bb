//! The members of a view as a table.

use quorate::v1;

use crate::formatting::{enum_name, rfc3339, view_id};
use crate::output::{Paint, Tone};

/// One line about the view, then the members in rank order.
pub fn members(response: &v1::GetViewResponse, paint: Paint) -> String {
    let view = response.view.clone().unwrap_or_default();
    let state = enum_name::<v1::ViewState>(response.state);
    let committed =
        view.commit_time.as_ref().and_then(rfc3339).map_or_else(String::new, |time| format!(", committed {time}"));
    let head =
        format!("view {}, {}{committed}\n", view_id(view.id.as_ref()), paint.text(&state, Tone::of_state(&state)));
    let controller = view.id.as_ref().map_or("", |id| id.controller.as_str());
    let rows = view.members.into_iter().zip(1_usize..).map(|(member, rank)| {
        let role = if member.node_name == controller { "controller" } else { "member" };
        let since = member.since_incarnation.to_string();
        [rank.to_string(), member.node_name, role.to_owned(), since, member.node_id, member.boot_id]
    });
    head + &paint.plain_table(["RANK", "NODE", "ROLE", "JOINED IN VIEW", "NODE ID", "BOOT ID"], rows)
}
