//! Tests of many calls that begin at once on one connection.

use std::collections::HashSet;

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
    time::timeout,
};

use super::{TIMEOUT, api};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Returns a call as Node.js sends it: the end of its request has a frame of its own.
fn call(stream: u32) -> Vec<u8> {
    // Later calls refer to the headers of the first, so that the agent reads thousands of them in one go.
    let headers: &[u8] = match stream {
        1 => b"\x83\x86\x44\x21/quorate.v1.AdminService/GetAgent\x41\x02n1\x5f\x10application/grpc",
        _ => b"\x83\x86\xc0\xbf\xbe",
    };
    let frames = [(HEADERS, END_HEADERS, headers), (DATA, 0, &[0; 5]), (DATA, END_STREAM, &[])];
    frames.into_iter().flat_map(|(kind, flags, payload)| frame(kind, flags, stream, payload)).collect()
}

/// Waits until so many calls have a response.
async fn responses(input: &mut (impl AsyncRead + Unpin), count: usize) {
    let mut answered = HashSet::new();
    while answered.len() < count {
        let mut head = [0; 9];
        input.read_exact(&mut head).await.unwrap();
        let [high, middle, low, kind, _, stream @ ..] = head;
        let mut payload = vec![0; u32::from_be_bytes([0, high, middle, low]) as usize];
        input.read_exact(&mut payload).await.unwrap();
        assert_ne!(kind, GOAWAY, "{}", String::from_utf8_lossy(&payload));
        answered.extend((kind == DATA).then_some(stream));
    }
}

#[tokio::test]
async fn ten_thousand_calls_at_once_are_all_answered() {
    let api = api().await;
    let (input, mut output) = TcpStream::connect(api.address).await.unwrap().into_split();
    let mut input = BufReader::new(input);
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let window = frame(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
    output.write_all(&[preface, frame(SETTINGS, 0, 0, &[]), window, call(1)].concat()).await.unwrap();
    timeout(TIMEOUT, responses(&mut input, 1)).await.unwrap();

    let burst: Vec<u8> = (1..=10_000).flat_map(|number| call(2 * number + 1)).collect();
    let exchange = async { tokio::join!(output.write_all(&burst), responses(&mut input, 10_000)).0 };
    timeout(3 * TIMEOUT, exchange).await.unwrap().unwrap();
}
