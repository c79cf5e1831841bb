//! Adapts the store of durable values to `Bulk`: the data that the consensus machine stores outside its snapshots.

use std::io;

use quorate_consensus::{BulkPieces, ClusterUid, IncomingBulk};
use quorate_values::{Incoming, Store};

use crate::clock::wall;

/// The store of values, as the bulk data of consensus.
#[derive(Clone, Debug)]
pub struct Bulk(pub Store);

impl quorate_consensus::Bulk for Bulk {
    fn begin(&self, cluster: ClusterUid) -> io::Result<()> {
        self.0.begin(cluster.0, wall())
    }

    fn also_of(&self, cluster: ClusterUid) -> io::Result<()> {
        self.0.also_of(cluster.0)
    }

    fn applied(&self) -> u64 {
        self.0.usage().applied
    }

    fn bytes(&self) -> u64 {
        self.0.usage().bytes
    }

    fn admit_backlog(&self, bytes: u64) -> io::Result<()> {
        self.0.admit_backlog(bytes)
    }

    fn settle(&self) -> io::Result<()> {
        self.0.settle()
    }

    fn close(&self) {
        self.0.close();
    }

    fn mend(&self) -> io::Result<()> {
        self.0.mend()
    }

    fn pieces(&self) -> io::Result<BulkPieces> {
        self.0.pieces()
    }

    fn receive(&self) -> io::Result<Box<dyn IncomingBulk>> {
        Ok(Box::new(Arriving(self.0.receive()?)))
    }
}

/// An incoming copy of another node's values.
struct Arriving(Incoming);

impl IncomingBulk for Arriving {
    fn take(&mut self, piece: &[u8]) -> io::Result<()> {
        self.0.take(piece)
    }

    fn finish(self: Box<Self>, cluster: ClusterUid) -> io::Result<()> {
        self.0.finish(cluster.0)
    }
}
