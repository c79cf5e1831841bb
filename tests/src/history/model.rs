//! Sequential model for the linearizability checker. A name is a register that one session holds at a time, with a
//! value and a token that only rises. A durable value belongs to no session.

/// A request.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Invocation {
    /// Acquires the name with this value, optionally only if the session's own binding has the expected revision.
    Acquire {
        /// The requesting session.
        session: String,
        /// The value that other clients see.
        value: Vec<u8>,
        /// Expected revision of the session's binding; 0 for no binding.
        expected: Option<u64>,
    },
    /// Releases the name.
    Release {
        /// The requesting session.
        session: String,
    },
    /// Sets a durable value, or deletes it (`None`).
    Set {
        /// The value.
        value: Option<Vec<u8>>,
        /// Required revision of the last change; 0: the value must not exist.
        expected: Option<u64>,
    },
    /// Reads the current holder or value.
    Read,
    /// The session may end at any time after the start of this call. The exact time is never reported.
    EndSession {
        /// The session that ends.
        session: String,
    },
}

/// A response.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Reply {
    /// The session holds the name, with this token. For names, the response has the revision of the change.
    Acquired {
        /// The fencing token: epoch, then counter.
        token: (u64, u64),
        /// 0 when the response has no revision.
        revision: u64,
    },
    /// Another session holds the name.
    Busy,
    /// The session's binding was last changed at another revision, or there is none.
    Conflict,
    /// The name was released.
    Released,
    /// The session did not hold the name.
    NotHeld,
    /// Result of a read: the holder and its value, if any.
    Holder(Option<(String, Vec<u8>)>),
    /// The durable value was set, at this revision.
    Set(u64),
    /// The durable value is deleted; whether there was one.
    Deleted(bool),
    /// Result of a read: the durable value, and the revision of its last change.
    Value(Option<(Vec<u8>, u64)>),
}

/// The holder of a name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Holder {
    session: String,
    value: Vec<u8>,
    /// Unknown when the response with the token was lost.
    token: Option<(u64, u64)>,
    /// Unknown when the response with the revision was lost.
    revision: Option<u64>,
}

/// State of a name or of a durable value.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Register {
    holder: Option<Holder>,
    /// The greatest token in any response.
    token: (u64, u64),
    /// The durable value, and the revision of its last change if a response reported it.
    value: Option<(Vec<u8>, Option<u64>)>,
    /// The greatest revision of the durable value in any response.
    revision: u64,
}

impl Register {
    /// Returns the state after this request and response; `None` when the response is impossible.
    #[must_use]
    pub fn after(&self, invocation: &Invocation, reply: Option<&Reply>) -> Option<Self> {
        match (invocation, reply) {
            (Invocation::Acquire { session, value, expected }, reply) => self.acquire(session, value, *expected, reply),
            (Invocation::Release { session }, None | Some(Reply::Released))
            | (Invocation::EndSession { session }, _) => {
                self.is_held_by(session).then(|| Self { holder: None, ..self.clone() })
            }
            (Invocation::Release { session }, Some(Reply::NotHeld)) => {
                (!self.is_held_by(session)).then(|| self.clone())
            }
            (Invocation::Read, Some(Reply::Holder(observed))) => {
                let current = self.holder.as_ref().map(|held| (held.session.clone(), held.value.clone()));
                (current == *observed).then(|| self.clone())
            }
            (Invocation::Set { value, expected }, reply) => self.set(value.as_deref(), *expected, reply),
            (Invocation::Read, Some(Reply::Value(observed))) => self.read_value(observed.as_ref()),
            _ => None,
        }
    }

    fn set(&self, value: Option<&[u8]>, expected: Option<u64>, reply: Option<&Reply>) -> Option<Self> {
        let modified = self.value.as_ref().map(|(_, revision)| *revision);
        let (may_match, may_differ) = compare_revision(expected, modified);
        let changed = |reported: Option<u64>| Self {
            value: value.map(|value| (value.to_vec(), reported)),
            revision: reported.unwrap_or(self.revision),
            ..self.clone()
        };
        match reply {
            None => may_match.then(|| changed(None)),
            Some(Reply::Set(revision)) => (may_match && *revision > self.revision).then(|| changed(Some(*revision))),
            Some(Reply::Deleted(existed)) => (may_match && *existed == self.value.is_some()).then(|| changed(None)),
            Some(Reply::Conflict) => may_differ.then(|| self.clone()),
            _ => None,
        }
    }

    /// Returns the state after a read that saw `observed`. The revision is known from then on.
    fn read_value(&self, observed: Option<&(Vec<u8>, u64)>) -> Option<Self> {
        match (&self.value, observed) {
            (None, None) => Some(self.clone()),
            (Some((value, known)), Some((read, revision))) => {
                let may_match = value == read && known.map_or(*revision > self.revision, |known| known == *revision);
                may_match.then(|| Self {
                    value: Some((read.clone(), Some(*revision))),
                    revision: *revision,
                    ..self.clone()
                })
            }
            _ => None,
        }
    }

    fn is_held_by(&self, session: &str) -> bool {
        self.holder.as_ref().is_some_and(|held| held.session == session)
    }

    fn acquire(&self, session: &str, value: &[u8], expected: Option<u64>, reply: Option<&Reply>) -> Option<Self> {
        let own = self.holder.as_ref().filter(|held| held.session == session);
        let (may_match, may_differ) = compare_revision(expected, own.map(|held| held.revision));
        match reply {
            Some(Reply::Acquired { token, revision }) => {
                let free = self.holder.is_none() && *token > self.token;
                let again = own.is_some_and(|held| held.token.map_or(*token > self.token, |held| held == *token));
                let held = Holder {
                    session: session.to_owned(),
                    value: value.to_vec(),
                    token: Some(*token),
                    revision: (*revision > 0).then_some(*revision),
                };
                (may_match && (free || again)).then_some(Self { holder: Some(held), token: *token, ..self.clone() })
            }
            // The request took effect, but the response was lost.
            None => {
                let token = own.and_then(|held| held.token);
                let held = Holder { session: session.to_owned(), value: value.to_vec(), token, revision: None };
                (may_match && (self.holder.is_none() || own.is_some()))
                    .then(|| Self { holder: Some(held), ..self.clone() })
            }
            Some(Reply::Busy) => (self.holder.is_some() && own.is_none()).then(|| self.clone()),
            Some(Reply::Conflict) => may_differ.then(|| self.clone()),
            _ => None,
        }
    }
}

/// Returns whether the `expected` revision may match the current one, and whether it may differ. `current` is `None`
/// without a binding or value, and `Some(None)` when the revision is unknown.
fn compare_revision(expected: Option<u64>, current: Option<Option<u64>>) -> (bool, bool) {
    match (expected, current) {
        (None, _) | (Some(0), None) => (true, false),
        (Some(0), Some(_)) | (Some(_), None) => (false, true),
        (Some(_), Some(None)) => (true, true),
        (Some(expected), Some(Some(revision))) => (revision == expected, revision != expected),
    }
}
