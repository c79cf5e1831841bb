//! Text encoding of cursors: opaque to clients, and the same on every agent of a cluster.
//!
//! ```text
//!   base64url( version | hash of the cluster's name, 8 bytes | flags | uid, 16 bytes | count, 2 bytes | views | members )
//!   view = incarnation, 8 bytes | length of the controller's name | its name
//!   members = the reader's view | count, 2 bytes | names, in order
//!   name = length of the start that it shares with the previous name | length of the shared end | length of the rest | the rest
//! ```
//!
//! A cursor may also have a position in the log of sessions, names and barriers. This position follows after a dot.
//!
//! The uid exists once the cluster was formed. A cluster that was formed again by force has another uid, and earlier
//! cursors are not positions in its history.

use std::{iter, sync::Arc};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_agent_runtime::driver::ViewCursor;
use quorate_core::types::{ClusterUid, Epoch, Features, Incarnation, KnownMembers, NodeName, Revision, ViewId};
use tokio::sync::watch;

use super::error::ApiError;

const VIEW_CURSOR_TAG: u8 = 1;
/// The first byte of a point in the log of sessions, names and barriers.
const LOG_CURSOR_TAG: u8 = 2;
/// Separates the positions in the two histories.
const SEPARATOR: char = '.';
const HAS_BASE: u8 = 1;
const STABLE: u8 = 2;
const HAS_UID: u8 = 4;
const HAS_MEMBERS: u8 = 8;
/// Maximum length of a cursor's text. Exceeds 4,096 views with the longest names.
const MAX_CURSOR_BYTES: usize = 512 * 1024;
const UNREADABLE: ApiError = ApiError::BadCursor("cannot be read");

/// A point in the log of sessions, names and barriers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogPosition {
    /// The epoch with which the state began.
    pub origin: Epoch,
    /// A revision.
    pub revision: Revision,
    /// Number of the revision's changes that were sent; [`ALL_CHANGES`] for all of them.
    pub changes_sent: u32,
}

/// Stands for all changes of a revision.
pub const ALL_CHANGES: u32 = u32::MAX;

/// Writes and reads the cursors of one cluster.
#[derive(Clone, Debug)]
pub struct CursorCodec {
    cluster: [u8; 8],
    uid: watch::Receiver<Option<ClusterUid>>,
    features: watch::Receiver<Features>,
}

impl CursorCodec {
    /// Creates the codec for the cluster with this name, uid and features.
    #[must_use]
    pub fn of(cluster: &str, uid: watch::Receiver<Option<ClusterUid>>, features: watch::Receiver<Features>) -> Self {
        Self { cluster: fnv(cluster.as_bytes()).to_be_bytes(), uid, features }
    }

    /// Encodes a position in the history of views.
    #[must_use]
    pub fn write(&self, cursor: &ViewCursor) -> String {
        let views: Vec<_> = cursor.base.iter().chain(&cursor.others).take(usize::from(u16::MAX)).collect();
        let mut bytes = vec![VIEW_CURSOR_TAG];
        bytes.extend(self.cluster);
        let uid = *self.uid.borrow();
        let members = cursor.members.as_ref().filter(|_| self.features.borrow().contains(Features::MEMBER_CURSORS));
        let flags = [
            (cursor.base.is_some(), HAS_BASE),
            (cursor.stable, STABLE),
            (uid.is_some(), HAS_UID),
            (members.is_some(), HAS_MEMBERS),
        ];
        bytes.push(flags.into_iter().map(|(is_set, flag)| if is_set { flag } else { 0 }).sum());
        bytes.extend(uid.iter().flat_map(|uid| uid.0));
        bytes.extend(u16::try_from(views.len()).unwrap_or(u16::MAX).to_be_bytes());
        for view in views {
            write_view_id(view, &mut bytes);
        }
        if let Some(members) = members {
            write_members(members, &mut bytes);
        }
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Reads the position in the history of views from a cursor, which may have both positions. Returns none if the
    /// text is empty.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`].
    pub fn read(&self, text: &str) -> Result<Option<ViewCursor>, ApiError> {
        Ok(self.read_both(text)?.0)
    }

    /// Returns the bytes of a cursor after its first byte and its cluster; none if the text is empty.
    fn decode(&self, text: &str, first_byte: u8) -> Result<Option<Vec<u8>>, ApiError> {
        if text.is_empty() {
            return Ok(None);
        }
        let decoded = if text.len() > MAX_CURSOR_BYTES { None } else { URL_SAFE_NO_PAD.decode(text).ok() };
        let rest = decoded.as_deref().and_then(|bytes| bytes.strip_prefix(&[first_byte])).ok_or(UNREADABLE)?;
        let rest = rest.strip_prefix(&self.cluster).ok_or(ApiError::BadCursor("belongs to another cluster"))?;
        Ok(Some(rest.to_vec()))
    }

    fn read_views(&self, text: &str) -> Result<Option<ViewCursor>, ApiError> {
        let Some(bytes) = self.decode(text, VIEW_CURSOR_TAG)? else { return Ok(None) };
        let (uid, cursor) = read_view_cursor(&bytes).ok_or(UNREADABLE)?;
        let local_uid = *self.uid.borrow();
        let is_foreign = uid.is_some_and(|uid| local_uid.is_some_and(|local_uid| local_uid != uid));
        Ok(Some(if is_foreign { ViewCursor::unknown(cursor.members) } else { cursor }))
    }

    /// Encodes a position in the history of views and, optionally, a point in the log of sessions, names and barriers.
    #[must_use]
    pub fn write_both(&self, cursor: &ViewCursor, position: Option<LogPosition>) -> String {
        let views = self.write(cursor);
        match position {
            Some(position) => format!("{views}{SEPARATOR}{}", self.write_position(position)),
            None => views,
        }
    }

    /// Reads a cursor with both positions, or with only the position in the history of views.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`].
    pub fn read_both(&self, text: &str) -> Result<(Option<ViewCursor>, Option<LogPosition>), ApiError> {
        let (views, position) = text.split_once(SEPARATOR).unwrap_or((text, ""));
        Ok((self.read_views(views)?, self.read_position(position)?))
    }

    /// Encodes a point in the log of sessions, names and barriers.
    #[must_use]
    pub fn write_position(&self, LogPosition { origin, revision, changes_sent }: LogPosition) -> String {
        let mut bytes = vec![LOG_CURSOR_TAG];
        bytes.extend(self.cluster);
        bytes.extend(self.uid.borrow().unwrap_or_default().0);
        bytes.extend(origin.0.to_be_bytes());
        bytes.extend(revision.0.to_be_bytes());
        bytes.extend(changes_sent.to_be_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Reads a point in the log of sessions, names and barriers; none if the text is empty.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`].
    pub fn read_position(&self, text: &str) -> Result<Option<LogPosition>, ApiError> {
        let Some(bytes) = self.decode(text, LOG_CURSOR_TAG)? else { return Ok(None) };
        let mut bytes = bytes.as_slice();
        let mut read = || Some((take(&mut bytes)?, take(&mut bytes)?, take(&mut bytes)?, take(&mut bytes)?));
        let (uid, origin, revision, changes_sent): ([u8; 16], _, _, _) = read().ok_or(UNREADABLE)?;
        if !bytes.is_empty() {
            return Err(UNREADABLE);
        }
        // In a cluster that was formed again by force, the cursor is no point of the log.
        let is_local = self.uid.borrow().is_none_or(|is_local| is_local.0 == uid);
        let origin = if is_local { Epoch(u64::from_be_bytes(origin)) } else { Epoch(u64::MAX) };
        let (revision, changes_sent) = (Revision(u64::from_be_bytes(revision)), u32::from_be_bytes(changes_sent));
        Ok(Some(LogPosition { origin, revision, changes_sent }))
    }
}

fn read_view_cursor(mut bytes: &[u8]) -> Option<(Option<ClusterUid>, ViewCursor)> {
    let [flags] = take(&mut bytes)?;
    let uid = if flags & HAS_UID == 0 { None } else { Some(ClusterUid(take(&mut bytes)?)) };
    let count = u16::from_be_bytes(take(&mut bytes)?);
    let mut cursor = ViewCursor { stable: flags & STABLE != 0, ..ViewCursor::default() };
    for n in 0..count {
        let view = read_view_id(&mut bytes)?;
        if n == 0 && flags & HAS_BASE != 0 {
            cursor.base = Some(view);
        } else {
            cursor.others.insert(view);
        }
    }
    if flags & HAS_MEMBERS != 0 {
        cursor.members = Some(Arc::new(read_members(&mut bytes)?));
    }
    let is_complete = bytes.is_empty() && flags & !(HAS_BASE | STABLE | HAS_UID | HAS_MEMBERS) == 0;
    let has_valid_base =
        cursor.base.is_some() == (flags & HAS_BASE != 0) && (cursor.base.is_some() || count == 0 && !cursor.stable);
    (is_complete && has_valid_base).then_some((uid, cursor))
}

/// Appends the members of a reader. Each message of a stream has them, and most names differ only in a number.
fn write_members(members: &KnownMembers, out: &mut Vec<u8>) {
    write_view_id(&members.view, out);
    // A view has at most 10,000 members, and a name at most 63 bytes.
    out.extend((members.names.len() as u16).to_be_bytes());
    let mut previous: &[u8] = &[];
    for name in members.names.iter().map(|name| name.as_str().as_bytes()) {
        let start = iter::zip(name, previous).take_while(|(a, b)| a == b).count();
        let end = iter::zip(name[start..].iter().rev(), previous.iter().rev()).take_while(|(a, b)| a == b).count();
        let rest = &name[start..name.len() - end];
        out.extend([start, end, rest.len()].map(|length| length as u8));
        out.extend(rest);
        previous = name;
    }
}

/// Takes the members of a reader off the front.
fn read_members(bytes: &mut &[u8]) -> Option<KnownMembers> {
    let (view, count, mut previous) = (read_view_id(bytes)?, u16::from_be_bytes(take(bytes)?), Vec::new());
    let read_name = |_| {
        let [start, end, length] = take(bytes)?.map(usize::from);
        let rest = bytes.split_off(..length)?;
        previous = [previous.get(..start)?, rest, &previous[previous.len().checked_sub(end)?..]].concat();
        NodeName::new(std::str::from_utf8(&previous).ok()?).ok()
    };
    Some(KnownMembers { view, names: (0..count).map(read_name).collect::<Option<_>>()? })
}

/// Appends the identity of a view.
pub(super) fn write_view_id(view: &ViewId, out: &mut Vec<u8>) {
    let name = view.controller.as_str().as_bytes();
    out.extend(view.incarnation.0.to_be_bytes());
    // A name has at most 63 bytes.
    out.push(u8::try_from(name.len()).unwrap_or(u8::MAX));
    out.extend(name);
}

/// Takes the identity of a view off the front.
pub(super) fn read_view_id(bytes: &mut &[u8]) -> Option<ViewId> {
    let incarnation = Incarnation(u64::from_be_bytes(take(bytes)?));
    let [length] = take(bytes)?;
    let (name, rest) = bytes.split_at_checked(usize::from(length))?;
    *bytes = rest;
    Some(ViewId { incarnation, controller: NodeName::new(std::str::from_utf8(name).ok()?).ok()? })
}

/// Takes `N` bytes off the front.
pub(super) fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (front, rest) = bytes.split_first_chunk::<N>()?;
    *bytes = rest;
    Some(*front)
}

/// A hash that is the same in every build: FNV-1a.
pub(super) fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;
    use quorate_agent_runtime::driver::{
        ViewCursor,
        fake::{name, view_id},
    };
    use quorate_core::types::{ClusterUid, Features, KnownMembers};
    use tokio::sync::watch;

    use super::{ApiError, CursorCodec};

    fn cursors(cluster: &str, uid: Option<u8>) -> CursorCodec {
        CursorCodec::of(
            cluster,
            watch::channel(uid.map(|uid| ClusterUid([uid; 16]))).1,
            watch::channel(Features::known()).1,
        )
    }

    #[test]
    fn cursor_round_trips_as_text() {
        for uid in [None, Some(3)] {
            assert_round_trip(&cursors("prod", uid));
        }
    }

    fn assert_round_trip(cursors: &CursorCodec) {
        let base = Some(view_id(7));
        for cursor in [
            ViewCursor::default(),
            ViewCursor { base: base.clone(), ..ViewCursor::default() },
            ViewCursor { base: base.clone(), stable: true, ..ViewCursor::default() },
            ViewCursor { base, others: (1..300).map(view_id).collect(), stable: false, members: None },
        ] {
            let text = cursors.write(&cursor);
            assert!(text.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-' || c == b'_'), "{text}");
            assert_eq!(cursors.read(&text), Ok(Some(cursor)));
        }
        assert_eq!(cursors.read(""), Ok(None));
    }

    fn with_members(names: impl Iterator<Item = String>) -> ViewCursor {
        let members = KnownMembers { view: view_id(6), names: names.map(|text| name(&text)).collect() };
        ViewCursor { base: Some(view_id(7)), members: Some(members.into()), ..ViewCursor::default() }
    }

    #[test]
    fn members_take_few_bytes_and_wait_for_their_feature() {
        let cursor = with_members((0..250).map(|number| format!("node-{number}.example.org")));
        let text = cursors("prod", None).write(&cursor);
        assert!(text.len() < 1500, "{}", text.len());
        let mixed = CursorCodec::of("prod", watch::channel(None).1, watch::channel(Features::default()).1);
        assert_eq!(mixed.read(&mixed.write(&cursor)), Ok(Some(ViewCursor { members: None, ..cursor })));
    }

    #[test]
    fn cursor_of_another_cluster_is_refused() {
        let foreign = cursors("test", None).write(&ViewCursor { base: Some(view_id(7)), ..ViewCursor::default() });
        assert_eq!(cursors("prod", None).read(&foreign), Err(ApiError::BadCursor("belongs to another cluster")));
    }

    #[test]
    fn cursor_from_before_forced_cluster_is_outside_history() {
        let cursor = ViewCursor { base: Some(view_id(7)), ..ViewCursor::default() };
        let [unformed, old, new] = [None, Some(1), Some(2)].map(|uid| cursors("prod", uid));
        assert_eq!(new.read(&old.write(&cursor)), Ok(Some(ViewCursor::unknown(None))));
        for (from, to) in [(&unformed, &old), (&old, &unformed), (&new, &new)] {
            assert_eq!(to.read(&from.write(&cursor)), Ok(Some(cursor.clone())));
        }
    }

    #[test]
    fn truncated_cursor_is_refused() {
        let cursors = cursors("prod", Some(3));
        let text = cursors.write(&ViewCursor { base: Some(view_id(7)), ..ViewCursor::default() });
        for end in 1..text.len() {
            assert!(matches!(cursors.read(&text[..end]), Err(ApiError::BadCursor(_))), "{}", &text[..end]);
        }
    }

    proptest! {
        #[test]
        fn m1_members_round_trip(names in prop::collection::vec("[ab]{1,6}", 0..9)) {
            let (cursors, cursor) = (cursors("prod", Some(3)), with_members(names.into_iter()));
            prop_assert_eq!(cursors.read(&cursors.write(&cursor)), Ok(Some(cursor)));
        }

        #[test]
        fn garbage_never_panics(text in "[A-Za-z0-9_-]{0,80}|\\PC{0,40}") {
            let _ = cursors("prod", None).read(&text);
        }
    }
}
