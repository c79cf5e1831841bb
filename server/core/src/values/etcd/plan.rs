//! Evaluates the comparisons of a transaction, and checks the operations that they select. Nothing is written before all have passed.

use alloc::vec::Vec;

use super::{Compare, CompareTarget, Error, Head, Operation, Relation, Txn, snapshot::Snapshot};
use crate::values::{record::Record, tables::Result};

impl Snapshot<'_> {
    /// Returns whether all comparisons of a transaction hold.
    pub fn is_success(&self, txn: &Txn) -> Result<bool> {
        for compare in &txn.compare {
            let mut verdict = None;
            self.scan(&compare.range, &mut |_, record| Ok(*verdict.insert(self.holds(compare, &record)?)))?;
            let without_key = !matches!(compare.target, CompareTarget::Value(_));
            if !verdict.unwrap_or(without_key && self.holds(compare, &Record::default())?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn holds(&self, compare: &Compare, record: &Record) -> Result<bool> {
        let order = match &compare.target {
            CompareTarget::Version(operand) => record.version.cast_signed().cmp(operand),
            CompareTarget::Created(operand) => record.meta.created.cast_signed().cmp(operand),
            CompareTarget::Modified(operand) => record.meta.modified.cast_signed().cmp(operand),
            CompareTarget::Lease(operand) => record.meta.lease.cast_signed().cmp(operand),
            CompareTarget::Value(operand) => record.content(self.tables)?.cmp(operand),
        };
        Ok(match compare.relation {
            Relation::Equal => order.is_eq(),
            Relation::Greater => order.is_gt(),
            Relation::Less => order.is_lt(),
            Relation::NotEqual => order.is_ne(),
        })
    }

    /// Returns the reads and writes that a transaction selects, in order.
    pub fn plan<'t>(&self, txn: &'t Txn) -> Result<Vec<&'t Operation>> {
        let mut operations = Vec::new();
        for operation in txn.branch(self.is_success(txn)?) {
            match operation {
                Operation::Txn(nested) => operations.extend(self.plan(nested)?),
                _ => operations.push(operation),
            }
        }
        Ok(operations)
    }
}

impl Head {
    /// Returns why clients cannot read a revision. 0 stands for the current one.
    pub(super) fn refusal_of(&self, revision: u64) -> Option<Error> {
        match revision {
            0 => None,
            _ if revision > self.revision => Some(Error::FutureRevision),
            _ => (revision < self.compacted).then_some(Error::Compacted),
        }
    }
}
