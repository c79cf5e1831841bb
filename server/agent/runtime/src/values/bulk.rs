//! Adapts the store of durable values to `Bulk`: the data that the consensus machine stores outside its snapshots.

use std::io;

use quorate_agent_host::clock::wall;
use quorate_consensus::{BulkPieces, ClusterUid, IncomingBulk};
use quorate_values::{IncomingCopy, Store};

/// The store of values, as the bulk data of consensus.
#[derive(Clone, Debug)]
pub struct Bulk(pub Store);

impl quorate_consensus::Bulk for Bulk {
    fn assign_cluster(&self, cluster: ClusterUid) -> io::Result<()> {
        self.0.assign_cluster(cluster.0, wall())
    }

    fn add_cluster(&self, cluster: ClusterUid) -> io::Result<()> {
        self.0.add_cluster(cluster.0)
    }

    fn applied_index(&self) -> u64 {
        self.0.usage().applied
    }

    fn bytes(&self) -> u64 {
        self.0.usage().bytes + self.0.usage().etcd.bytes
    }

    fn admit_backlog(&self, bytes: u64) -> io::Result<()> {
        self.0.admit_backlog(bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync()
    }

    fn close(&self) {
        self.0.close();
    }

    fn reopen(&self) -> io::Result<()> {
        self.0.reopen()
    }

    fn pieces(&self) -> io::Result<BulkPieces> {
        self.0.pieces()
    }

    fn receive(&self) -> io::Result<Box<dyn IncomingBulk>> {
        Ok(Box::new(BulkReceiver(self.0.receive()?)))
    }
}

/// An incoming copy of another node's values.
struct BulkReceiver(IncomingCopy);

impl IncomingBulk for BulkReceiver {
    fn write_piece(&mut self, piece: &[u8]) -> io::Result<()> {
        self.0.write_piece(piece)
    }

    fn finish(self: Box<Self>, cluster: ClusterUid) -> io::Result<()> {
        self.0.finish(cluster.0)
    }
}
