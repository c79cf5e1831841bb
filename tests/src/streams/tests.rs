//! Tests of the stream rules: each test makes one change to a valid recording, and checks the reported problem.

use quorate::v1::{self, SnapshotReason, ViewState};

use super::{
    check::check,
    recording::{Content, Entry, Recording},
};
use crate::views::{History, ViewKey, id_of};

fn id(incarnation: u64, controller: &str) -> v1::ViewId {
    v1::ViewId { incarnation, controller: controller.to_owned() }
}

fn view(incarnation: u64, members: &[&str], parents: &[v1::ViewId]) -> v1::View {
    let member = |name: &&str| v1::Member { node_name: (*name).to_owned(), ..v1::Member::default() };
    v1::View {
        id: Some(id(incarnation, members[0])),
        members: members.iter().map(member).collect(),
        parents: parents.to_vec(),
        ..v1::View::default()
    }
}

fn missed(view: v1::View) -> v1::View {
    v1::View { missed: true, ..view }
}

/// n3 was apart for a while, with a view of its own: 1@n1, then 2@n1 and 2@n3, then 3@n1.
fn initial() -> v1::View {
    view(1, &["n1", "n2", "n3"], &[])
}
fn majority() -> v1::View {
    view(2, &["n1", "n2"], &[id(1, "n1")])
}
fn minority() -> v1::View {
    view(2, &["n3"], &[id(1, "n1")])
}
fn healed() -> v1::View {
    view(3, &["n1", "n2", "n3"], &[id(2, "n1"), id(2, "n3")])
}

fn history() -> History {
    [initial(), majority(), minority(), healed()].into_iter().map(|view| (id_of(&view), view)).collect()
}

fn start() -> Content {
    Content::Snapshot { reason: SnapshotReason::Start, view: Some(initial()), state: ViewState::Stable }
}

fn transition_from(view: &v1::View) -> Content {
    Content::Started { left: Some(id_of(view)) }
}

/// The valid messages for a reader of n1.
fn valid_messages() -> Vec<Content> {
    vec![
        start(),
        transition_from(&initial()),
        Content::View(majority()),
        Content::Stable(id_of(&majority())),
        transition_from(&majority()),
        Content::View(missed(minority())),
        Content::View(healed()),
        Content::Stable(id_of(&healed())),
    ]
}

fn problems(messages: Vec<Content>, may_drop: bool) -> String {
    let at = std::time::Instant::now();
    let entry = |messages| Entry { at, from: "n1".to_owned(), cursor: String::new(), content: messages };
    check(&Recording { entries: messages.into_iter().map(entry).collect() }, &history(), may_drop).join("; ")
}

/// The good recording with one entry exchanged.
fn problems_with(index: usize, content: Content) -> String {
    let mut messages = valid_messages();
    messages[index] = content;
    problems(messages, false)
}

#[test]
fn valid_recording_has_no_problem() {
    assert_eq!(problems(valid_messages(), false), "");
}

#[test]
fn e1_a_gap_is_found() {
    let mut messages = valid_messages();
    messages.truncate(5);
    assert_eq!(
        problems(messages, false),
        format!("E1/V4: never told of {:?}", [ViewKey(2, "n3".into()), ViewKey(3, "n1".into())])
    );
}

#[test]
fn e1_view_reported_twice_is_found() {
    let mut messages = valid_messages();
    messages.push(Content::View(missed(minority())));
    assert_eq!(problems(messages, false), "E1: 2@n3 is told twice");
}

#[test]
fn v4_a_view_before_its_parent_is_found() {
    let mut messages = valid_messages();
    messages.swap(5, 6);
    assert!(problems(messages, false).contains("V4: 3@n1 is told before 2@n3"));
}

#[test]
fn v4_unreported_view_is_found() {
    let report = problems_with(5, Content::Bookmark);
    assert!(report.contains("V4: 3@n1 is told before 2@n3") && report.contains("never told of [2@n3]"), "{report}");
}

#[test]
fn v4_a_missed_view_that_is_not_marked_is_found() {
    let report = problems_with(5, Content::View(minority()));
    assert!(report.contains("V2: n1 installs 2@n3, which does not contain it"), "{report}");
}

#[test]
fn v3_a_view_installed_before_the_old_one_was_left_is_found() {
    assert_eq!(problems_with(1, Content::Bookmark), "V3: 2@n1 is installed in Some(1@n1) before that was left");
}

#[test]
fn v2_decreasing_view_id_is_found() {
    let mut messages = valid_messages();
    messages.push(transition_from(&healed()));
    messages.push(Content::View(view(1, &["n1"], &[])));
    assert!(problems(messages, false).contains("V2: 1@n1 is installed after Some(3@n1)"));
}

#[test]
fn v1_differing_members_are_found() {
    let report = problems_with(2, Content::View(view(2, &["n1", "n3"], &[id(1, "n1")])));
    assert_eq!(report, "V1: 2@n1 is told with other members than are kept");
}

#[test]
fn e1_resume_at_unreported_view_is_found() {
    let mut messages = valid_messages();
    let ahead = Content::Snapshot { reason: SnapshotReason::Resumed, view: Some(healed()), state: ViewState::Stable };
    messages.insert(5, ahead);
    assert!(problems(messages, false).contains("E1: it resumes at 3@n1, of which it never told"));
}

#[test]
fn e1_dropped_history_is_found_where_it_is_not_expected() {
    let snapshot =
        Content::Snapshot { reason: SnapshotReason::HistoryDropped, view: Some(healed()), state: ViewState::Stable };
    let mut messages = valid_messages();
    messages.push(snapshot);
    assert_eq!(problems(messages.clone(), false), "E1: it says 1 times that events were dropped");
    assert_eq!(problems(messages, true), "");
}
