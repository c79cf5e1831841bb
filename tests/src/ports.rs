//! Allocates free ports for tests, before the agents that use them start.
//!
//! The ports lie below the kernel's range for outgoing connections, so the port of a stopped agent stays free until its
//! restart. Each test program claims whole blocks of ports, so concurrent programs never choose the same port.

use std::{
    net::TcpListener,
    ops::Range,
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener},
    },
    sync::{Mutex, PoisonError},
};

/// Number of ports in a block.
const BLOCK_SIZE: u16 = 250;
/// The blocks: ports 10,000 to 31,749.
const BLOCKS: Range<u16> = 40..127;

/// Ports that belong to this process until it ends.
#[derive(Debug)]
struct Block {
    /// Ports that are not allocated yet.
    remaining: Range<u16>,
    /// Socket whose name claims the block. A name is unique on a machine, and is released when the process ends.
    _claim: UnixListener,
}

static CLAIMED_BLOCKS: Mutex<Vec<Block>> = Mutex::new(Vec::new());

impl Block {
    fn claim() -> Self {
        let claim = |number: u16| {
            let name = SocketAddr::from_abstract_name(format!("quorate-test-ports-{number}")).ok()?;
            let claim = UnixListener::bind_addr(&name).ok()?;
            Some(Self { remaining: number * BLOCK_SIZE..(number + 1) * BLOCK_SIZE, _claim: claim })
        };
        let mut numbers: Vec<u16> = BLOCKS.collect();
        fastrand::shuffle(&mut numbers);
        numbers.into_iter().find_map(claim).expect("a block of ports that no other test program has")
    }
}

/// A port that is free on this address and that no other test was given.
///
/// # Panics
/// When there is none.
pub fn free_port(host: &str) -> u16 {
    let mut blocks = CLAIMED_BLOCKS.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        let mut ports = std::iter::from_fn(|| blocks.last_mut()?.remaining.next());
        if let Some(port) = ports.find(|port| TcpListener::bind((host, *port)).is_ok()) {
            return port;
        }
        blocks.push(Block::claim());
    }
}

/// The first of 250 ports in a row that no other test is given. On 127.0.0.1 they are free.
///
/// # Panics
/// When there are none.
pub fn free_block() -> u16 {
    let mut blocks = CLAIMED_BLOCKS.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        let mut block = Block::claim();
        let mut ports = std::mem::take(&mut block.remaining);
        let first = ports.start;
        // Insert at the front, because single ports come from the last block.
        blocks.insert(0, block);
        if ports.all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok()) {
            return first;
        }
    }
}

/// A free address on this host.
pub fn free_address(host: &str) -> String {
    format!("{host}:{}", free_port(host))
}
