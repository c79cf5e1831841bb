//! A pointer that shortens compile times.

use std::{borrow::Borrow, ops::Deref};

/// A box that is `Send` and `Sync` without the compiler inspecting its content.
///
/// The compiler proves these traits field by field, and again in each `async_trait` method. For openraft's types that took
/// more than half of the agent's compile time.
pub(crate) struct Opaque<T>(Box<dyn Borrow<T> + Send + Sync>);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Box::new(value))
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        (*self.0).borrow()
    }
}
