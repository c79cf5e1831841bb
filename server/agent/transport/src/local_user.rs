//! Finds the OS user at the other end of a local TCP connection.
//!
//! The kernel finds the client's socket by its addresses (sock_diag(7)). Where that interface is missing, the agent
//! searches `/proc/net/tcp`, which lists all sockets. Only an established socket counts: a closed one shows uid 0.

use std::{
    io::{self, Read},
    net::{IpAddr, SocketAddr},
};

use procfs::net::{TcpNetEntry, TcpState, tcp, tcp6};
use quorate_agent_config::PlainPeers;
use quorate_tls::Fault;
use rustix::process::geteuid;
use socket2::{Domain, Protocol, Socket, Type};

const AF_NETLINK: i32 = 16;
const NETLINK_SOCK_DIAG: i32 = 4;
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const ESTABLISHED: u8 = 1;

/// Returns the uid of the client; none if the client is not on this machine, or has closed the connection.
#[must_use]
pub fn uid(client: SocketAddr, server: SocketAddr) -> Option<u32> {
    let [client, server] = [client, server].map(canonical);
    query_sock_diag(client, server).unwrap_or_else(|_| search_proc(client, server))
}

/// Returns whether both ends of a connection are on this machine.
#[must_use]
pub fn is_local(remote: SocketAddr, local: SocketAddr) -> bool {
    remote.ip().to_canonical().is_loopback() || remote.ip() == local.ip()
}

/// Checks a peer that shows no certificate. It must run on this machine as the user of this agent, unless anybody is allowed (A18). Either end
/// may have dialled, once the other one has accepted the connection.
///
/// # Errors
/// The fault, or none if the peer has closed the connection.
pub fn check_peer(allowed: PlainPeers, remote: SocketAddr, local: SocketAddr) -> Result<(), Option<Fault>> {
    if allowed == PlainPeers::Anybody {
        return Ok(());
    }
    if !is_local(remote, local) {
        return Err(Some(Fault::OtherMachine));
    }
    match uid(remote, local).ok_or(None)? {
        uid if uid == geteuid().as_raw() => Ok(()),
        uid => Err(Some(Fault::OtherUser(uid))),
    }
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().into(),
        IpAddr::V6(ip) => ip.octets().into(),
    }
}

fn query_sock_diag(client: SocketAddr, server: SocketAddr) -> io::Result<Option<u32>> {
    // struct nlmsghdr, then struct inet_diag_req_v2.
    let mut request = [0; 72];
    let mut put = |offset: usize, bytes: &[u8]| request[offset..offset + bytes.len()].copy_from_slice(bytes);
    put(0, &72_u32.to_ne_bytes());
    put(4, &SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    put(6, &NLM_F_REQUEST.to_ne_bytes());
    put(16, &[i32::from(Domain::for_address(client)) as u8, IPPROTO_TCP]);
    put(24, &client.port().to_be_bytes());
    put(26, &server.port().to_be_bytes());
    put(28, &octets(client.ip()));
    put(44, &octets(server.ip()));
    // INET_DIAG_NOCOOKIE
    put(64, &[0xff; 8]);
    let mut socket =
        Socket::new(Domain::from(AF_NETLINK), Type::DGRAM.nonblocking(), Some(Protocol::from(NETLINK_SOCK_DIAG)))?;
    // The kernel has answered when this returns.
    socket.send(&request)?;
    // struct nlmsghdr, then struct inet_diag_msg.
    let mut response = [0; 88];
    if socket.read(&mut response)? < response.len() || response[4..6] != SOCK_DIAG_BY_FAMILY.to_ne_bytes() {
        return Err(io::ErrorKind::NotFound.into());
    }
    let [uid, inode] = [80, 84].map(|offset| {
        u32::from_ne_bytes([response[offset], response[offset + 1], response[offset + 2], response[offset + 3]])
    });
    Ok((response[17] == ESTABLISHED && inode != 0).then_some(uid))
}

fn search_proc(client: SocketAddr, server: SocketAddr) -> Option<u32> {
    let is_client = |socket: &TcpNetEntry| {
        socket.state == TcpState::Established
            && [socket.local_address, socket.remote_address].map(canonical) == [client, server]
    };
    let socket = [tcp, tcp6].into_iter().flat_map(|table| table().unwrap_or_default()).find(is_client)?;
    (socket.inode != 0).then_some(socket.uid)
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a18_plain_peer_on_another_machine_is_refused_unless_anybody_is_allowed() {
        let check =
            |allowed| check_peer(allowed, "192.0.2.2:7501".parse().unwrap(), "192.0.2.1:40000".parse().unwrap());
        assert_eq!([PlainPeers::OwnUser, PlainPeers::Anybody].map(check), [Err(Some(Fault::OtherMachine)), Ok(())]);
    }

    #[test]
    fn only_an_open_connection_has_a_user() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let stream = TcpStream::connect(server).unwrap();
        let (_accepted, client) = listener.accept().unwrap();
        let own = Some(geteuid().as_raw());
        assert_eq!([uid(client, server), search_proc(client, server)], [own; 2]);
        stream.shutdown(std::net::Shutdown::Both).unwrap();
        drop(stream);
        assert_eq!([uid(client, server), search_proc(client, server)], [None; 2]);
    }
}
