//! Simulated disks that fail, are full, or lose power.

use std::{
    io,
    sync::{Arc, Mutex},
};

use quorate_consensus::{BackendError, Backends, StorageBackend};

#[derive(Debug, Clone)]
enum Step {
    Len(u64),
    Write(u64, Vec<u8>),
}

/// The bytes of a file.
#[derive(Debug, Default, Clone)]
pub struct Content {
    durable: Vec<u8>,
    current: Vec<u8>,
    pending: Vec<Step>,
}

/// The state of a disk.
#[derive(Debug, Default)]
pub struct Inner {
    /// The database, and its journal.
    files: [Content; 2],
    /// Steps until the power fails.
    steps_until_power_cut: Option<u64>,
    /// The capacity in bytes.
    capacity: Option<u64>,
    /// Every sync fails.
    broken: bool,
    /// Whether syncs report success without syncing.
    ignores_syncs: bool,
}

/// A disk in memory. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Disk(Arc<Mutex<Inner>>);

/// A file on a disk.
#[derive(Debug)]
struct File(Disk, usize);

impl From<Disk> for Backends {
    fn from(disk: Disk) -> Self {
        Self { database: Arc::new(File(disk.clone(), 0)), journal: Arc::new(File(disk, 1)) }
    }
}

/// A small random number generator, the same on every machine.
pub struct Seed(pub u64);

impl Seed {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }
}

impl Step {
    fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Len(len) => bytes.resize(*len as usize, 0),
            Self::Write(at, data) => {
                let end = *at as usize + data.len();
                if bytes.len() < end {
                    bytes.resize(end, 0);
                }
                bytes[*at as usize..end].copy_from_slice(data);
            }
        }
    }

    /// Splits a step into the sectors in which it reaches the disk.
    fn sectors(self) -> Vec<Self> {
        match self {
            Self::Len(_) => vec![self],
            Self::Write(at, data) => {
                (0..).zip(data.chunks(512)).map(|(n, part)| Self::Write(at + 512 * n, part.to_vec())).collect()
            }
        }
    }
}

impl Inner {
    fn tick(&mut self) -> io::Result<()> {
        match &mut self.steps_until_power_cut {
            Some(0) => Err(io::Error::other("the power is gone")),
            Some(remaining) => {
                *remaining -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }
}

impl Content {
    fn with(bytes: Vec<u8>) -> Self {
        Self { durable: bytes.clone(), current: bytes, pending: Vec::new() }
    }

    fn put(&mut self, step: Step) {
        step.apply(&mut self.current);
        self.pending.push(step);
    }

    /// Keeps a random subset of the unsynced sectors, in any order.
    fn lose_power(&mut self, seed: &mut Seed) {
        let mut steps: Vec<Step> = self.pending.drain(..).flat_map(Step::sectors).collect();
        let keep_percent = seed.below(101);
        steps.retain(|_| seed.below(100) < keep_percent);
        if seed.below(2) == 0 {
            for at in (1..steps.len()).rev() {
                steps.swap(at, seed.below(at as u64 + 1) as usize);
            }
        }
        let mut bytes = std::mem::take(&mut self.durable);
        for step in steps {
            if !matches!(step, Step::Len(len) if (len as usize) < bytes.len()) {
                step.apply(&mut bytes);
            }
        }
        *self = Self::with(bytes);
    }
}

impl Disk {
    /// A disk with this database on it, after an orderly end.
    pub fn with(bytes: Vec<u8>) -> Self {
        let disk = Self::default();
        disk.set(|inner| inner.files[0] = Content::with(bytes));
        disk
    }

    /// Returns a new disk with the current content of this one.
    pub fn copy(&self) -> Self {
        let files = self.0.lock().unwrap().files.clone().map(|file| Content::with(file.current));
        let copy = Self::default();
        copy.set(|inner| inner.files = files);
        copy
    }

    fn set(&self, change: impl FnOnce(&mut Inner)) {
        change(&mut self.0.lock().unwrap());
    }

    pub fn bytes(&self) -> Vec<u8> {
        self.0.lock().unwrap().files[0].current.clone()
    }

    /// Makes the power fail after this many steps.
    pub fn cut_power_after(&self, steps: u64) {
        self.set(|inner| inner.steps_until_power_cut = Some(steps));
    }

    /// Makes the disk full.
    pub fn fill(&self) {
        self.set(|inner| inner.capacity = Some(inner.files[0].current.len() as u64));
    }

    pub fn fail_syncs(&self) {
        self.set(|inner| inner.broken = true);
    }

    pub fn ignore_syncs(&self) {
        self.set(|inner| inner.ignores_syncs = true);
    }

    pub fn repair(&self) {
        self.set(|inner| {
            inner.broken = false;
            inner.capacity = None;
        });
    }

    /// Simulates a power loss: any unsynced data may survive or not.
    pub fn lose_power(&self, seed: &mut Seed) {
        self.set(|inner| {
            inner.files.iter_mut().for_each(|file| file.lose_power(seed));
            inner.steps_until_power_cut = None;
        });
    }
}

impl StorageBackend for File {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.0.lock().unwrap().files[self.1].current.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let inner = self.0.0.lock().unwrap();
        let part = inner.files[self.1].current.get(offset as usize..offset as usize + out.len());
        out.copy_from_slice(part.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut inner = self.0.0.lock().unwrap();
        inner.tick()?;
        if inner.capacity.is_some_and(|capacity| len > capacity) {
            return Err(io::Error::from(io::ErrorKind::StorageFull).into());
        }
        inner.files[self.1].put(Step::Len(len));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut inner = self.0.0.lock().unwrap();
        inner.tick()?;
        if inner.broken {
            return Err(io::Error::other("the disk does not answer").into());
        }
        if !inner.ignores_syncs {
            let file = &mut inner.files[self.1];
            *file = Content::with(std::mem::take(&mut file.current));
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut inner = self.0.0.lock().unwrap();
        inner.tick()?;
        inner.files[self.1].put(Step::Write(offset, data.to_vec()));
        Ok(())
    }
}
