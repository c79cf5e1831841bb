//! Quorum and the voters as text.

use quorate::v1;

use crate::formatting::{duration_text, escape, or_dash, view_id};
use crate::output::{Paint, Tone, render_table};

/// Formats whether the answering node has quorum, and if not, why.
pub fn quorum(response: &v1::GetQuorumResponse, paint: Paint) -> String {
    let quorum = response.quorum.clone().unwrap_or_default();
    let node = response.header.as_ref().map_or("", |header| header.node_name.as_str());
    let (label, tone) = if quorum.granted { ("yes", Tone::Good) } else { ("no", Tone::Bad) };
    let mut text = format!("Quorum   {}, reported by {}\n", paint.text(label, tone), escape(node));
    if !quorum.granted {
        text += &format!("Reason   {}\n", escape(&quorum.text));
    }
    if quorum.epoch > 0 {
        let note = if quorum.granted { "" } else { " (the last known epoch)" };
        text += &format!("Epoch    {}{note}\n", quorum.epoch);
        text += &format!("View     {}, primary {}\n", view_id(quorum.view_id.as_ref()), or_dash(&quorum.holder));
    }
    if let Some(valid) = &quorum.valid_duration {
        text += &format!("Valid    for {}\n", duration_text(valid));
    }
    if !quorum.cluster_uid.is_empty() {
        text += &format!("Cluster  {}\n", escape(&quorum.cluster_uid));
    }
    text
}

/// One line about a change, for a list of events.
pub fn change(quorum: &v1::Quorum, paint: Paint) -> String {
    if quorum.granted {
        let title = paint.text("quorum granted", Tone::Good);
        return format!("{title}  epoch {}, view {}", quorum.epoch, view_id(quorum.view_id.as_ref()));
    }
    let title = paint.text("no quorum", Tone::Bad);
    format!("{title}  {}", escape(&quorum.text))
}

/// A line about how voters are chosen, then the voters.
pub fn voters(response: &v1::ListVotersResponse, paint: Paint) -> String {
    let policy = match response.mode() {
        v1::VoterMode::Pinned => format!("pinned to {}", escape(&response.pinned_names.join(", "))),
        _ => format!("auto, at most {}", response.most),
    };
    let head = format!("voters are chosen: {policy}\n");
    if response.voters.is_empty() {
        return head + "no voters: the cluster was never formed, or this node does not know its voters\n";
    }
    let mut table = paint.table(["NODE", "ROLE", "PRESENT", "ZONE", "NODE ID"]);
    for voter in &response.voters {
        let role = match (voter.leader, voter.witness) {
            (true, _) => "leader",
            (false, true) => "witness",
            (false, false) => "voter",
        };
        table.add_row([
            paint.plain_cell(&voter.node_name),
            paint.plain_cell(role),
            paint.state_cell(if voter.present { "yes" } else { "no" }),
            paint.plain_cell(or_dash(&voter.zone)),
            paint.plain_cell(&voter.node_id),
        ]);
    }
    let copies = match &response.copy_names[..] {
        [] => String::new(),
        names => format!("also with a copy of the cluster database: {}\n", escape(&names.join(", "))),
    };
    head + &render_table(&table) + &copies
}

/// Formats the forecast for quorum, with advice.
pub fn explanation(response: &v1::ExplainQuorumResponse, paint: Paint) -> String {
    let (label, tone) = if response.kept { ("kept", Tone::Good) } else { ("lost", Tone::Bad) };
    let list = |names: &[String]| or_dash(&names.join(", "));
    let mut text = if response.voters.is_empty() {
        "Quorum   none, and no voters\n".to_owned()
    } else {
        let (needed, total, spare) = (response.needed, response.voters.len(), response.spare);
        format!("Quorum   would be {}\n", paint.text(label, tone))
            + &format!("Voters   {}; remaining: {}\n", list(&response.voters), list(&response.voters_left))
            + &format!("Needed   {needed} of {total}, {spare} more may fail\n")
    };
    for advice in &response.advice {
        text += &format!("Note     {}\n", escape(advice));
    }
    text
}
