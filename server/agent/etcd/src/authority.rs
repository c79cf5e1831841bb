//! Lets in the Go clients of etcd 3.4 and 3.5.0, which send a URL or a list of endpoints as `:authority`. The library h2 resets a
//! stream with such an authority, and has no option for that.
//!
//! The listener never reads the authority. So a filter in front of h2 renames the field to an ordinary header. Both names have ten
//! bytes, which keeps the HPACK tables of both ends in step (RFC 7541, 4.1). Ordinary headers must follow all four pseudo-headers, so
//! the filter renames only a fourth field. Those clients always send it there.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEADER_BYTES: usize = 9;
const HEADERS_FRAME: u8 = 1;
/// The flags of a frame that put bytes before its fields, each with their number: padding and priority.
const PREFIX_FLAGS: [(u8, usize); 2] = [(0x08, 1), (0x20, 5)];
/// The new name as an HPACK string.
const NEW_NAME: &[u8] = b"\x0ax-endpoint";
/// Maximum size of a frame that is changed. With the new name, it stays within the default size of a frame.
const MAX_FRAME_BYTES: usize = 16_384 - NEW_NAME.len();

/// The state of the bytes that a client sends.
#[derive(Debug, Default)]
struct Filter {
    /// Whether the connection has begun as HTTP/2.
    is_http2: bool,
    /// Bytes that wait for the rest of their preface or frame.
    held: BytesMut,
    /// Number of the next bytes that pass unchanged.
    passing: u64,
}

impl Filter {
    fn push(&mut self, input: &[u8], output: &mut BytesMut) {
        self.held.extend_from_slice(input);
        loop {
            let count = self.passing.min(self.held.len() as u64);
            output.extend_from_slice(&self.held.split_to(count as usize));
            self.passing -= count;
            let Some(length) = (self.passing == 0).then(|| self.next_unit()).flatten() else { return };
            self.passing = length;
        }
    }

    /// Prepares the preface or frame at the front, and returns its length. Returns none if it needs more bytes.
    fn next_unit(&mut self) -> Option<u64> {
        if !self.is_http2 {
            if self.held.len() < PREFACE.len() && PREFACE.starts_with(&self.held) {
                return None;
            }
            self.is_http2 = self.held.starts_with(PREFACE);
            return Some(if self.is_http2 { PREFACE.len() as u64 } else { u64::MAX });
        }
        let [a, b, c, kind, flags, ..] = *self.held.first_chunk::<FRAME_HEADER_BYTES>()?;
        let mut length = u32::from_be_bytes([0, a, b, c]) as usize;
        if kind == HEADERS_FRAME && length <= MAX_FRAME_BYTES {
            let frame = self.held.get(..FRAME_HEADER_BYTES + length)?;
            let prefix: usize = PREFIX_FLAGS.iter().filter(|(flag, _)| flags & flag != 0).map(|(_, bytes)| bytes).sum();
            if let Some(rest) = frame.get(FRAME_HEADER_BYTES + prefix..).and_then(fourth_authority) {
                let position = frame.len() - rest;
                let value = self.held.split_off(position + 1);
                // Name index 0 says that the name follows.
                self.held[position] &= !1;
                self.held.extend_from_slice(NEW_NAME);
                self.held.extend_from_slice(&value);
                length += NEW_NAME.len();
                self.held[..3].copy_from_slice(&(length as u32).to_be_bytes()[1..]);
            }
        }
        Some((FRAME_HEADER_BYTES + length) as u64)
    }
}

/// Returns the number of bytes from the fourth field of a block on, if that is `:authority` with a literal value.
fn fourth_authority(mut block: &[u8]) -> Option<usize> {
    // Updates of the table's size come first.
    while block.first()? & 0xe0 == 0x20 {
        take_integer(&mut block, 0x1f)?;
    }
    for _ in 0..3 {
        let strings = match *block.first()? {
            0x80.. => take_integer(&mut block, 0x7f).map(|_| 0)?,
            first => 1 + usize::from(take_integer(&mut block, if first >= 0x40 { 0x3f } else { 0x0f })? == 0),
        };
        for _ in 0..strings {
            let length = take_integer(&mut block, 0x7f)?;
            block = block.get(length..)?;
        }
    }
    // The three kinds of literals, each with the name of entry 1 of the static table.
    matches!(block.first()?, 0x41 | 0x01 | 0x11).then_some(block.len())
}

/// Takes an HPACK integer whose first byte has these bits.
fn take_integer(block: &mut &[u8], mask: u8) -> Option<usize> {
    let mut value = usize::from(block.split_off_first()? & mask);
    if value < mask.into() {
        return Some(value);
    }
    for shift in [0, 7, 14, 21] {
        let byte = *block.split_off_first()?;
        value += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

/// A connection whose input passes the filter.
#[derive(Debug)]
pub struct LenientConnection<T> {
    inner: T,
    filter: Filter,
    output: BytesMut,
}

impl<T> LenientConnection<T> {
    pub fn new(inner: T) -> Self {
        Self { inner, filter: Filter::default(), output: BytesMut::new() }
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for LenientConnection<T> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let (Self { inner, filter, output }, start) = (&mut *self, buffer.filled().len());
        while output.is_empty() {
            ready!(Pin::new(&mut *inner).poll_read(cx, buffer))?;
            if buffer.filled().len() == start {
                break;
            }
            filter.push(&buffer.filled()[start..], output);
            buffer.set_filled(start);
        }
        let count = output.len().min(buffer.remaining());
        buffer.put_slice(&output[..count]);
        output.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for LenientConnection<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

impl<T: Connected> Connected for LenientConnection<T> {
    type ConnectInfo = T::ConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.inner.connect_info()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn frame(kind: u8, content: &[u8]) -> Vec<u8> {
        [&(content.len() as u32).to_be_bytes()[1..], &[kind, 4, 0, 0, 0, 1], content].concat()
    }

    fn filtered(input: &[u8], step: usize) -> Vec<u8> {
        let (mut filter, mut output) = (Filter::default(), BytesMut::new());
        input.chunks(step).for_each(|chunk| filter.push(chunk, &mut output));
        output.to_vec()
    }

    #[test]
    fn only_a_last_authority_in_headers_is_renamed_wherever_reads_end() {
        let go = |name: &[u8]| [b"\x3f\xe1\x1f\x83\x86\x45\x02/a", name, b"\x03#[]\x5f\x01x"].concat();
        let others =
            [frame(0, &frame(1, &go(b"\x41"))), frame(1, b"\x83\x41\x01h\x86\x84"), frame(1, b"\x83\x86\xbf\xbe")]
                .concat();
        let connection = |name: &[u8]| [PREFACE, &others, &frame(1, &go(name)), &others].concat();
        for step in [1, 7, 1000] {
            assert_eq!(filtered(&connection(b"\x41"), step), connection(b"\x40\x0ax-endpoint"));
            let http1 = [b"POST /v3/kv/put HTTP/1.1\r\n\r\n".as_slice(), &connection(b"\x41")].concat();
            assert_eq!(filtered(&http1, step), http1);
        }
    }

    proptest! {
        #[test]
        fn any_block_passes_as_one_frame(block in prop::collection::vec(any::<u8>(), 0..40)) {
            let output = filtered(&[PREFACE, &frame(1, &block)].concat(), 5);
            prop_assert_eq!(&output[PREFACE.len()..], frame(1, &output[PREFACE.len() + FRAME_HEADER_BYTES..]));
        }
    }
}
