//! Raw HTTP/1.1 and gRPC-Web requests as browsers send them, with any host name.

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::wait::MAX_WAIT;

/// The response to a call over gRPC-Web.
#[derive(Debug)]
pub struct WebResponse {
    /// Status line and headers, in lower case.
    pub head: String,
    /// The frames: flag and content.
    pub frames: Vec<(u8, Vec<u8>)>,
}

/// Sends bytes and reads all that comes back.
///
/// # Panics
/// When the other end cannot be reached, or does not end the connection.
pub async fn exchange_bytes(address: &str, request: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(address).await.expect("a connection");
    stream.write_all(request).await.expect("the request can be sent");
    let mut response = Vec::new();
    timeout(MAX_WAIT, stream.read_to_end(&mut response)).await.expect("an answer in time").expect("an answer");
    response
}

/// Sends a request without a body, such as `GET /livez`, with these headers. Returns the whole response.
pub async fn http(address: &str, line: &str, headers: &[(&str, &str)]) -> String {
    let request = format!("{line} HTTP/1.1\r\n{}connection: close\r\n\r\n", header_lines(headers));
    String::from_utf8_lossy(&exchange_bytes(address, request.as_bytes()).await).into_owned()
}

/// Makes one call over gRPC-Web and HTTP/1.1 with these headers beside its own.
///
/// # Panics
/// When the response is not HTTP.
pub async fn grpc_web(address: &str, method: &str, headers: &[(&str, &str)], message: &[u8]) -> WebResponse {
    let mut request = format!(
        "POST /{method} HTTP/1.1\r\n{}connection: close\r\nx-grpc-web: 1\r\n\
         content-type: application/grpc-web+proto\r\naccept: application/grpc-web+proto\r\ncontent-length: {}\r\n\r\n",
        header_lines(headers),
        message.len() + 5
    )
    .into_bytes();
    request.push(0);
    request.extend(u32::try_from(message.len()).expect("a short message").to_be_bytes());
    request.extend(message);
    let response = exchange_bytes(address, &request).await;
    let end = response.windows(4).position(|four| four == b"\r\n\r\n").expect("an end of the headers");
    let head = String::from_utf8_lossy(&response[..end]).to_ascii_lowercase();
    let body = &response[end + 4..];
    let body = if head.contains("transfer-encoding: chunked") { unchunked(body) } else { body.to_vec() };
    WebResponse { head, frames: frames(&body) }
}

fn header_lines(headers: &[(&str, &str)]) -> String {
    headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect()
}

fn unchunked(mut body: &[u8]) -> Vec<u8> {
    let mut decoded = Vec::new();
    while let Some(end) = body.windows(2).position(|two| two == b"\r\n") {
        let size = std::str::from_utf8(&body[..end]).ok().and_then(|size| usize::from_str_radix(size, 16).ok());
        let size = size.expect("the size of a chunk");
        decoded.extend(&body[end + 2..end + 2 + size]);
        body = &body[end + 2 + size + 2..];
    }
    decoded
}

fn frames(mut body: &[u8]) -> Vec<(u8, Vec<u8>)> {
    let mut frames = Vec::new();
    while let [flag, a, b, c, d, rest @ ..] = body {
        let (content, after) = rest.split_at(u32::from_be_bytes([*a, *b, *c, *d]) as usize);
        frames.push((*flag, content.to_vec()));
        body = after;
    }
    frames
}

impl WebResponse {
    /// Returns the gRPC status code, from the headers or the trailers.
    #[must_use]
    pub fn status(&self) -> Option<u32> {
        let trailers = self.frames.iter().filter(|(flag, _)| flag & 0x80 != 0);
        let trailers: String = trailers.map(|(_, text)| String::from_utf8_lossy(text)).collect();
        let lines = self.head.lines().chain(trailers.lines());
        lines.filter_map(|line| line.strip_prefix("grpc-status:")).find_map(|code| code.trim().parse().ok())
    }
}
