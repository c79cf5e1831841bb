//! Quorum and the voters as text.

use quorate::v1;

use crate::output::{Paint, Tone, lines};
use crate::words::{clean, or_dash, short, view_id};

/// Formats whether the answering node has quorum, and if not, why.
pub fn quorum(answer: &v1::GetQuorumResponse, paint: Paint) -> String {
    let quorum = answer.quorum.clone().unwrap_or_default();
    let node = answer.header.as_ref().map_or("", |header| header.node_name.as_str());
    let (word, tone) = if quorum.granted { ("yes", Tone::Good) } else { ("no", Tone::Bad) };
    let mut text = format!("Quorum   {}, reported by {}\n", paint.text(word, tone), clean(node));
    if !quorum.granted {
        text += &format!("Reason   {}\n", clean(&quorum.text));
    }
    if quorum.epoch > 0 {
        let known = if quorum.granted { "" } else { " (the last known epoch)" };
        text += &format!("Epoch    {}{known}\n", quorum.epoch);
        text += &format!("View     {}, primary {}\n", view_id(quorum.view_id.as_ref()), or_dash(&quorum.holder));
    }
    if let Some(valid) = &quorum.valid_duration {
        text += &format!("Valid    for {}\n", short(valid));
    }
    if !quorum.cluster_uid.is_empty() {
        text += &format!("Cluster  {}\n", clean(&quorum.cluster_uid));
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
    format!("{title}  {}", clean(&quorum.text))
}

/// A line about how voters are chosen, then the voters.
pub fn voters(answer: &v1::ListVotersResponse, paint: Paint) -> String {
    let how = match answer.mode() {
        v1::VoterMode::Pinned => format!("pinned to {}", clean(&answer.pinned_names.join(", "))),
        _ => format!("auto, at most {}", answer.most),
    };
    let head = format!("voters are chosen: {how}\n");
    if answer.voters.is_empty() {
        return head + "no voters: the cluster was never formed, or this node does not know its voters\n";
    }
    let mut table = paint.table(["NODE", "ROLE", "PRESENT", "ZONE", "NODE ID"]);
    for voter in &answer.voters {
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
    let copies = match &answer.copy_names[..] {
        [] => String::new(),
        names => format!("also with a copy of the cluster database: {}\n", clean(&names.join(", "))),
    };
    head + &lines(&table) + &copies
}

/// Formats the forecast for quorum, with advice.
pub fn explanation(answer: &v1::ExplainQuorumResponse, paint: Paint) -> String {
    let (word, tone) = if answer.kept { ("kept", Tone::Good) } else { ("lost", Tone::Bad) };
    let list = |names: &[String]| or_dash(&names.join(", "));
    let mut text = if answer.voters.is_empty() {
        "Quorum   none, and no voters\n".to_owned()
    } else {
        let (needed, all, spare) = (answer.needed, answer.voters.len(), answer.spare);
        format!("Quorum   would be {}\n", paint.text(word, tone))
            + &format!("Voters   {}; remaining: {}\n", list(&answer.voters), list(&answer.voters_left))
            + &format!("Needed   {needed} of {all}, {spare} more may fail\n")
    };
    for advice in &answer.advice {
        text += &format!("Note     {}\n", clean(advice));
    }
    text
}
