//! Tests that the agents of `quorated dev` speak gRPC to each other: a stock HTTP/2 server and gRPC decoder read their
//! captured packets.

use std::{convert::Infallible, future::pending, io::Cursor, process::Stdio};

use futures_util::{StreamExt, stream::iter};
use hyper::{Request, Response, body::Incoming, server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_proto::peer::v1::{ChannelRequest, ChannelResponse, frame::Kind};
use quorate_tests::{Lab, MAX_WAIT, agent_program, wait_for};
use tokio::{io::AsyncReadExt, process::Command, sync::mpsc, time::timeout};
use tonic::{Streaming, body::Body, codec::Codec};
use tonic_prost::ProstCodec;

const PEER_PORTS: std::ops::RangeInclusive<u16> = 7501..=7503;

/// Returns the call that the bytes of a client make.
async fn parse_request(bytes: Vec<u8>) -> Request<Incoming> {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let service = service_fn(move |request| {
        sender.send(request).unwrap();
        pending::<Result<Response<Body>, Infallible>>()
    });
    tokio::spawn(async move {
        let (_open, silence) = tokio::io::duplex(1);
        let connection = TokioIo::new(tokio::io::join(Cursor::new(bytes).chain(silence), tokio::io::sink()));
        http2::Builder::new(TokioExecutor::new()).max_frame_size(1 << 20).serve_connection(connection, service).await
    });
    timeout(MAX_WAIT, receiver.recv()).await.unwrap().expect("the bytes are a call of HTTP/2")
}

#[tokio::test]
async fn dev_cluster_peers_use_grpc() {
    let lab = Lab::new(1, 1);
    let (mut capture, folder) = (lab.capture(1), tempfile::tempdir().unwrap());
    let mut dev = Command::from(lab.command(1, agent_program()));
    let _dev =
        dev.arg("dev").arg("--data-dir").arg(folder.path()).stdout(Stdio::null()).kill_on_drop(true).spawn().unwrap();

    // Connections that carry less are duplicates, which the agents close after the handshake.
    let channels = wait_for("three busy connections to peer ports", MAX_WAIT, async || {
        let mut streams = capture.streams();
        streams.retain(|(_, to), bytes| PEER_PORTS.contains(to) && !bytes.is_empty());
        assert!(streams.values().all(|bytes| bytes.starts_with(b"PRI * HTTP/2.0")), "another protocol");
        streams.retain(|_, bytes| bytes.len() > 4000);
        if streams.len() >= 3 { Ok(streams) } else { Err(streams.len()) }
    })
    .await;
    lab.kill_all(1);

    for bytes in channels.into_values() {
        let (head, body) = parse_request(bytes).await.into_parts();
        assert_eq!(head.uri.path(), "/quorate.peer.v1.PeerService/Channel");
        assert_eq!(head.headers["content-type"], "application/grpc");
        let decoder = ProstCodec::<ChannelResponse, ChannelRequest>::default().decoder();
        let messages = Streaming::new_request(decoder, body, None, None);
        let mut kinds = messages.flat_map(|message| iter(message.unwrap().frames)).map(|frame| frame.kind.unwrap());
        assert!(matches!(kinds.next().await, Some(Kind::Hello(_))));
        assert!(timeout(MAX_WAIT, kinds.any(async |kind| matches!(kind, Kind::Beat(_)))).await.unwrap());
    }
}
