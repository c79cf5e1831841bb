//! Bounds the memory of large changes and pages of values (D5).

use std::time::Duration;

use quorate_core::values::MAX_CHANGE_BYTES;
use tokio::{
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};

use super::error::ApiError;

/// A smaller change takes no more memory than any other call.
const SMALL_CHANGE_BYTES: usize = 16 * 1024;
/// Maximum bytes of large changes that wait for their turn, or have it.
const MAX_ADMITTED_BYTES: usize = 256 * 1024 * 1024;
/// Maximum bytes of large changes that pass through the log. More would not pass faster, but delay the others beyond their time.
const MAX_REPLICATING_BYTES: usize = 8 * 1024 * 1024;
/// Bytes of the memory limit for each concurrent page.
const MEMORY_PER_PAGE: usize = 32 * 1024 * 1024;
/// Maximum number of concurrent pages.
const MAX_PAGES: usize = 64;
/// Longest wait for a page. Reads that wait for a leader must not stop the others.
const PAGE_TIMEOUT: Duration = Duration::from_secs(2);

/// The memory that calls may hold.
#[derive(Debug)]
pub struct MemoryBudget {
    /// Budget for all large changes under way, including those that still wait for `replicating_bytes`.
    admitted_bytes: Semaphore,
    admitted_limit: usize,
    /// Budget for the changes that are passing through the log, which makes several copies of each.
    replicating_bytes: Semaphore,
    pages: Semaphore,
}

impl MemoryBudget {
    /// Returns the bounds under a memory limit in bytes.
    #[must_use]
    pub fn new(memory_limit: usize) -> Self {
        let admitted_limit = (memory_limit / 8).clamp(MAX_CHANGE_BYTES, MAX_ADMITTED_BYTES);
        Self {
            admitted_bytes: Semaphore::new(admitted_limit),
            admitted_limit,
            replicating_bytes: Semaphore::new((memory_limit / 64).clamp(MAX_CHANGE_BYTES, MAX_REPLICATING_BYTES)),
            pages: Semaphore::new(memory_limit.div_ceil(MEMORY_PER_PAGE).min(MAX_PAGES)),
        }
    }

    /// Waits for a permit for one page of a list or snapshot. The permit lasts until the result is dropped.
    /// `None` means that the wait timed out: the caller goes ahead without a permit.
    pub async fn admit_page(&self) -> Option<SemaphorePermit<'_>> {
        timeout(PAGE_TIMEOUT, self.pages.acquire()).await.ok()?.ok()
    }

    /// Waits for permits for a change of `bytes`. They last until the result is dropped.
    /// `Ok(None)` means that the change is small, and needs none.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`] if too many bytes wait already.
    pub async fn admit_change(&self, bytes: usize) -> Result<Option<[SemaphorePermit<'_>; 2]>, ApiError> {
        if bytes < SMALL_CHANGE_BYTES {
            return Ok(None);
        }
        let full =
            || ApiError::LimitReached { resource: "bytes of changes under way", limit: Some(self.admitted_limit) };
        let admitted = self.admitted_bytes.try_acquire_many(bytes as u32).map_err(|_| full())?;
        Ok(Some([admitted, self.replicating_bytes.acquire_many(bytes as u32).await.map_err(|_| full())?]))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::MemoryBudget;

    #[test]
    fn d5_budget_delays_then_refuses_only_large_changes() {
        let memory = MemoryBudget::new(32 << 20);
        let admit = |bytes| memory.admit_change(bytes);
        let (first, mut second) = (admit(2 << 20).now_or_never(), Box::pin(admit(2 << 20)));
        assert!(matches!(first, Some(Ok(_))) && second.as_mut().now_or_never().is_none());
        assert!(matches!([1 << 20, 100].map(|bytes| admit(bytes).now_or_never()), [Some(Err(_)), Some(Ok(_))]));
        drop(first);
        assert!(matches!(second.now_or_never(), Some(Ok(_))));
    }

    #[test]
    fn d5_large_changes_take_turns_without_a_memory_limit() {
        let memory = MemoryBudget::new(usize::MAX);
        let mut changes: Vec<_> = (0..300).map(|_| Box::pin(memory.admit_change(1 << 20))).collect();
        let results: Vec<_> = changes.iter_mut().filter_map(FutureExt::now_or_never).collect();
        let refused = results.iter().filter(|result| result.is_err()).count();
        assert_eq!((results.len() - refused, refused), (8, 300 - 256));
    }
}
