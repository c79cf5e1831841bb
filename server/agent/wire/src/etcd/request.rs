//! Reads transactions, and refuses what etcd refuses, in the same order.

use quorate_core::values::etcd::{
    Compare, CompareTarget, Error, KeyRange, MAX_OPERATIONS, Operation, Put, RangeQuery, Relation, SortTarget, Txn,
};
use quorate_proto::etcd::etcdserverpb::{
    self as pb,
    compare::{self, CompareResult, TargetUnion},
    range_request::{self, SortOrder},
    request_op::Request,
};

/// Reads a transaction.
///
/// # Errors
/// The first rule that it breaks.
pub fn txn(request: &pb::TxnRequest) -> Result<Txn, Error> {
    let txn = nested_txn(request, MAX_OPERATIONS)?;
    txn.check_duplicates().map(|()| txn)
}

fn nested_txn(pb::TxnRequest { compare, success, failure }: &pb::TxnRequest, limit: usize) -> Result<Txn, Error> {
    let left =
        limit.checked_sub(compare.len().max(success.len()).max(failure.len())).ok_or(Error::TooManyOperations)?;
    let branch =
        |operations: &[pb::RequestOp]| operations.iter().map(|from| operation(from, left)).collect::<Result<_, _>>();
    Ok(Txn {
        compare: compare.iter().map(comparison).collect::<Result<_, _>>()?,
        success: branch(success)?,
        failure: branch(failure)?,
    })
}

fn range(key: &[u8], range_end: &[u8]) -> Result<KeyRange, Error> {
    if key.is_empty() { Err(Error::EmptyKey) } else { Ok(KeyRange::new(key.to_vec(), range_end.to_vec())) }
}

fn comparison(from: &pb::Compare) -> Result<Compare, Error> {
    use compare::CompareTarget::{Create, Lease, Mod, Value, Version};
    let target = match (from.target(), &from.target_union) {
        (Version, Some(TargetUnion::Version(operand))) => CompareTarget::Version(*operand),
        (Version, _) => CompareTarget::Version(0),
        (Create, Some(TargetUnion::CreateRevision(operand))) => CompareTarget::Created(*operand),
        (Create, _) => CompareTarget::Created(0),
        (Mod, Some(TargetUnion::ModRevision(operand))) => CompareTarget::Modified(*operand),
        (Mod, _) => CompareTarget::Modified(0),
        (Value, Some(TargetUnion::Value(operand))) => CompareTarget::Value(operand.clone()),
        (Value, _) => CompareTarget::Value(Vec::new()),
        (Lease, Some(TargetUnion::Lease(operand))) => CompareTarget::Lease(*operand),
        (Lease, _) => CompareTarget::Lease(0),
    };
    let relation = match from.result() {
        CompareResult::Equal => Relation::Equal,
        CompareResult::Greater => Relation::Greater,
        CompareResult::Less => Relation::Less,
        CompareResult::NotEqual => Relation::NotEqual,
    };
    let is_known =
        CompareResult::try_from(from.result).is_ok() && compare::CompareTarget::try_from(from.target).is_ok();
    let range = range(&from.key, &from.range_end)?;
    if is_known { Ok(Compare { range, target, relation }) } else { Err(Error::InvalidCompare) }
}

fn operation(from: &pb::RequestOp, limit: usize) -> Result<Operation, Error> {
    Ok(match from.request.as_ref().ok_or(Error::KeyNotFound)? {
        Request::RequestRange(query) => Operation::Range(range_query(query)?),
        Request::RequestPut(write) => Operation::Put(put(write)?),
        Request::RequestDeleteRange(deletion) => {
            Operation::Delete { range: range(&deletion.key, &deletion.range_end)?, with_previous: deletion.prev_kv }
        }
        Request::RequestTxn(nested) => Operation::Txn(nested_txn(nested, limit)?),
    })
}

fn range_query(from: &pb::RangeRequest) -> Result<RangeQuery, Error> {
    Ok(RangeQuery {
        range: range(&from.key, &from.range_end)?,
        limit: from.limit.try_into().unwrap_or(0),
        page_bytes: 0,
        revision: from.revision.try_into().unwrap_or(0),
        sort_by: match from.sort_target.try_into().map_err(|_| Error::InvalidSort)? {
            range_request::SortTarget::Key => SortTarget::Key,
            range_request::SortTarget::Version => SortTarget::Version,
            range_request::SortTarget::Create => SortTarget::Created,
            range_request::SortTarget::Mod => SortTarget::Modified,
            range_request::SortTarget::Value => SortTarget::Value,
        },
        is_descending: SortOrder::try_from(from.sort_order).map_err(|_| Error::InvalidSort)? == SortOrder::Descend,
        keys_only: from.keys_only,
        count_only: from.count_only,
        modified: [from.min_mod_revision, from.max_mod_revision],
        created: [from.min_create_revision, from.max_create_revision],
    })
}

fn put(from: &pb::PutRequest) -> Result<Put, Error> {
    match from {
        _ if from.key.is_empty() => Err(Error::EmptyKey),
        _ if from.ignore_value && !from.value.is_empty() => Err(Error::ValueProvided),
        _ if from.ignore_lease && from.lease != 0 => Err(Error::LeaseProvided),
        _ => Ok(Put {
            key: from.key.clone(),
            value: (!from.ignore_value).then(|| from.value.clone()),
            lease: (!from.ignore_lease).then_some(from.lease),
            with_previous: from.prev_kv,
        }),
    }
}
