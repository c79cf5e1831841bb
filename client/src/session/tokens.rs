//! The tokens of the locks that a session holds without a guard.
//!
//! A release names the token, so that an attempt that is delayed cannot end a later grant.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_proto::v1::Token;

/// The token of each such lock, by path.
#[derive(Debug, Clone, Default)]
pub(crate) struct LockTokens(Arc<Mutex<HashMap<String, Token>>>);

impl LockTokens {
    pub(crate) fn get(&self, path: &str) -> Option<Token> {
        self.lock().get(path).copied()
    }

    pub(crate) fn insert(&self, path: &str, token: Token) {
        self.lock().insert(path.to_owned(), token);
    }

    /// Forgets a token, unless the lock has another one by now.
    pub(crate) fn remove(&self, path: &str, token: Option<Token>) {
        let mut tokens = self.lock();
        if tokens.get(path) == token.as_ref() {
            tokens.remove(path);
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Token>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
