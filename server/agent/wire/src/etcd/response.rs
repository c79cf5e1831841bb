//! Converts results and events to etcd's messages.

use quorate_core::values::etcd::{Event, KeyValue, OperationResult, TxnResult};
use quorate_proto::etcd::{
    etcdserverpb::{self as pb, response_op::Response},
    mvccpb::{self, event::EventType},
};

/// Converts the result of a transaction. As in etcd, the headers of its operations have only a revision.
#[must_use]
pub fn txn_result_to_pb(TxnResult { is_success, results }: TxnResult) -> pb::TxnResponse {
    let responses = results.into_iter().map(|(revision, result)| {
        let header = Some(pb::ResponseHeader { revision: revision.cast_signed(), ..<_>::default() });
        let all = |keys: Vec<KeyValue>| keys.into_iter().map(key_value_to_pb).collect();
        let response = match result {
            OperationResult::Range { keys, has_more, count } => Response::ResponseRange(pb::RangeResponse {
                header,
                kvs: all(keys),
                more: has_more,
                count: count.cast_signed(),
            }),
            OperationResult::Put(previous) => {
                Response::ResponsePut(pb::PutResponse { header, prev_kv: previous.map(key_value_to_pb) })
            }
            OperationResult::Delete(count, keys) => Response::ResponseDeleteRange(pb::DeleteRangeResponse {
                header,
                deleted: count.cast_signed(),
                prev_kvs: all(keys),
            }),
            OperationResult::Txn(nested) => Response::ResponseTxn(txn_result_to_pb(nested)),
        };
        pb::ResponseOp { response: Some(response) }
    });
    pb::TxnResponse { header: Some(<_>::default()), succeeded: is_success, responses: responses.collect() }
}

/// Converts an event.
#[must_use]
pub fn event_to_pb(Event { current, previous }: Event) -> mvccpb::Event {
    let kind = if current.version == 0 { EventType::Delete } else { EventType::Put };
    mvccpb::Event { r#type: kind.into(), kv: Some(key_value_to_pb(current)), prev_kv: previous.map(key_value_to_pb) }
}

fn key_value_to_pb(KeyValue { key, value, created, modified, version, lease }: KeyValue) -> mvccpb::KeyValue {
    let [create_revision, mod_revision, version] = [created, modified, version].map(u64::cast_signed);
    mvccpb::KeyValue { key, create_revision, mod_revision, version, value, lease }
}
