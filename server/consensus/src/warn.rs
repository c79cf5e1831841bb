//! One-time warnings about invalid messages from other nodes.

/// Logs a warning only once for each call site: a node that sends an invalid message will send more.
macro_rules! warn_once {
    ($($text:tt)*) => {{
        static TOLD: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);
        if !TOLD.swap(true, std::sync::atomic::Ordering::Relaxed) {
            tracing::warn!($($text)*);
        }
    }};
}
pub(crate) use warn_once;
