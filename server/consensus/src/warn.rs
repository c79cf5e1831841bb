//! One-time warnings about invalid messages from other nodes.

/// Logs a warning only once for each call site: a node that sends an invalid message will send more.
macro_rules! warn_once {
    ($($text:tt)*) => {{
        static ONCE: std::sync::Once = std::sync::Once::new();
        ONCE.call_once(|| tracing::warn!($($text)*));
    }};
}
pub(crate) use warn_once;
