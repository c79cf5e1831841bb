//! Keeps large payloads, which travel in pieces so that no message between agents is large.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_config::memory::max_response_bytes;
use quorate_agent_host::lock;
use quorate_core::values::etcd::Error;
use quorate_proto::store::v1::{EtcdAnswer, EtcdPieceQuery};
use tokio::time::sleep;

const PIECE_BYTES: usize = 1024 * 1024;
/// Time after which a payload is dropped if nobody has read a piece of it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Payload {
    bytes: Vec<u8>,
    was_read: bool,
}

/// The payloads whose last piece was not read yet, by random id.
#[derive(Debug, Default)]
pub struct Payloads(Arc<Mutex<HashMap<u64, Payload>>>);

impl Payloads {
    /// Returns whether further reads must wait.
    pub fn is_full(&self) -> bool {
        lock(&self.0).values().map(|payload| payload.bytes.len()).sum::<usize>() > max_response_bytes()
    }

    /// Returns an answer with only the first piece of its payload.
    pub fn split(&self, answer: EtcdAnswer) -> EtcdAnswer {
        if answer.payload.len() <= PIECE_BYTES {
            return answer;
        }
        let (payload_id, payload, all) = (fastrand::u64(1..), answer.payload[..PIECE_BYTES].to_vec(), self.0.clone());
        lock(&all).insert(payload_id, Payload { bytes: answer.payload, was_read: true });
        tokio::spawn(async move {
            while lock(&all).get_mut(&payload_id).is_some_and(|payload| std::mem::take(&mut payload.was_read)) {
                sleep(IDLE_TIMEOUT).await;
            }
            lock(&all).remove(&payload_id);
        });
        EtcdAnswer { payload, payload_id, ..answer }
    }

    pub fn piece(&self, EtcdPieceQuery { payload_id, offset }: EtcdPieceQuery) -> EtcdAnswer {
        let mut all = lock(&self.0);
        let Some(Payload { bytes, was_read }) = all.get_mut(&payload_id) else {
            return EtcdAnswer { error: Error::Unknown as u32, ..<_>::default() };
        };
        *was_read = true;
        let rest = bytes.get(usize::try_from(offset).unwrap_or(usize::MAX)..).unwrap_or_default();
        let (payload, is_last) = (rest[..rest.len().min(PIECE_BYTES)].to_vec(), rest.len() <= PIECE_BYTES);
        if is_last {
            all.remove(&payload_id);
        }
        EtcdAnswer { payload, payload_id: if is_last { 0 } else { payload_id }, ..<_>::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn d5_payload_stays_only_while_it_is_read() {
        let payloads = Payloads::default();
        let large =
            || payloads.split(EtcdAnswer { payload: vec![7; 2 * PIECE_BYTES + 1], ..<_>::default() }).payload_id;
        let piece =
            |payload_id, number| payloads.piece(EtcdPieceQuery { payload_id, offset: number * PIECE_BYTES as u64 });
        let (slow, abandoned) = (large(), large());
        sleep(IDLE_TIMEOUT / 2).await;
        assert_eq!(piece(slow, 1).payload_id, slow);
        sleep(IDLE_TIMEOUT).await;
        assert_eq!(piece(abandoned, 1).error, Error::Unknown as u32);
        assert_eq!(piece(slow, 2), EtcdAnswer { payload: vec![7], ..<_>::default() });
        assert!(lock(&payloads.0).is_empty());
    }
}
