//! A bulk without content.

use std::io;

use quorate_consensus::{Bulk, BulkPieces, ClusterUid, IncomingBulk};

/// Claims to have the entries up to this index, and cannot be copied.
pub struct FixedBulk(pub u64);

impl Bulk for FixedBulk {
    fn assign_cluster(&self, _: ClusterUid) -> io::Result<()> {
        Ok(())
    }

    fn add_cluster(&self, _: ClusterUid) -> io::Result<()> {
        Ok(())
    }

    fn applied_index(&self) -> u64 {
        self.0
    }

    fn bytes(&self) -> u64 {
        0
    }

    fn admit_backlog(&self, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn close(&self) {}

    fn reopen(&self) -> io::Result<()> {
        Ok(())
    }

    fn pieces(&self) -> io::Result<BulkPieces> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn receive(&self) -> io::Result<Box<dyn IncomingBulk>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
