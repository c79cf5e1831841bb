//! Packet capture: the bytes of all TCP connections on a node.

use std::{collections::BTreeMap, os::fd::OwnedFd};

use rustix::net::{
    AddressFamily, RecvFlags, SocketType, eth, recv, socket, sockopt::set_socket_recv_buffer_size_force,
};

use super::{Lab, namespaces::spawn_in};

const TCP: u8 = 6;
const SYN: u8 = 2;

/// The packets of a node since the capture began.
#[derive(Debug)]
pub struct Capture {
    socket: OwnedFd,
    /// By source port and destination port: the sequence number of the first byte, and the bytes.
    streams: BTreeMap<(u16, u16), (u32, Vec<u8>)>,
}

impl Lab {
    /// Begins to capture on all interfaces of a node.
    ///
    /// # Panics
    /// When the kernel refuses a packet socket.
    #[must_use]
    pub fn capture(&self, node: usize) -> Capture {
        let thread =
            spawn_in(&self.namespace(node), || socket(AddressFamily::PACKET, SocketType::DGRAM, Some(eth::IP)));
        let socket = thread.join().expect("the thread answers").expect("root can capture");
        set_socket_recv_buffer_size_force(&socket, 64 << 20).expect("root can have a large buffer");
        Capture { socket, streams: BTreeMap::new() }
    }
}

impl Capture {
    /// Returns what each direction of each connection has carried so far, by source port and destination port.
    pub fn streams(&mut self) -> BTreeMap<(u16, u16), Vec<u8>> {
        let mut packet = vec![0; 1 << 17];
        while let Ok((length, _)) = recv(&self.socket, &mut packet[..], RecvFlags::DONTWAIT) {
            self.add_packet(&packet[..length]);
        }
        self.streams.iter().map(|(ports, (_, bytes))| (*ports, bytes.clone())).collect()
    }

    fn add_packet(&mut self, ip: &[u8]) {
        if ip[9] != TCP {
            return;
        }
        let tcp = &ip[usize::from(ip[0] & 15) * 4..];
        let ports = (u16::from_be_bytes([tcp[0], tcp[1]]), u16::from_be_bytes([tcp[2], tcp[3]]));
        let sequence = u32::from_be_bytes([tcp[4], tcp[5], tcp[6], tcp[7]]);
        if tcp[13] & SYN != 0 {
            self.streams.insert(ports, (sequence.wrapping_add(1), Vec::new()));
        } else if let Some((first, bytes)) = self.streams.get_mut(&ports)
            && let Some(seen) = bytes.len().checked_sub(sequence.wrapping_sub(*first) as usize)
        {
            bytes.extend(tcp[usize::from(tcp[12] >> 4) * 4..].iter().skip(seen));
        }
    }
}
