//! The framing of 0.2.0 and 0.3.0: the calls of `PeerService` as `PeerMessage`s, each after its length. Agents speak it only with
//! peers and runners of these releases. It can be deleted when clusters no longer upgrade from them.

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use prost::Message;
use quorate_proto::{
    codec::{MAX_BYTES, decode},
    peer::v1::{
        ChannelOpened, EndHolderRequest, Failure, FailureReason, OpenChannel, OpenTunnel, PeerMessage, TunnelOpened,
        peer_message::Kind,
    },
};
use quorate_tls::Stream;
use tokio::{
    io::{AsyncReadExt, ReadHalf, WriteHalf},
    time::timeout,
};
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec, LengthDelimitedCodecError};
use tonic::{Code, Status};

use super::{
    admission,
    channel::CLOSE_TIMEOUT,
    end_holder,
    queue::Batches,
    service::PeerServer,
    socket::Socket,
    tunnel::{self, ByteStream},
};

/// The first bytes of these releases' response to HTTP/2: empty SETTINGS, and the length of a GOAWAY with their text.
pub(super) const RESPONSE_TO_HTTP2: [u8; 12] = [0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0x3a];

type Reader = FramedRead<ReadHalf<ByteStream>, LengthDelimitedCodec>;
type Writer = FramedWrite<WriteHalf<ByteStream>, LengthDelimitedCodec>;

/// A connection to an agent of these releases, ready for one call.
pub(super) struct Client(Reader, Writer);

impl Client {
    pub(super) fn new(stream: Stream<Socket>) -> Self {
        let (reader, writer) = split(Box::new(stream));
        Self(reader, writer)
    }

    pub(super) async fn channel(mut self, outbound: Batches) -> Result<Batches, Status> {
        let Kind::Opened(_) = self.call(Kind::Open(OpenChannel {})).await? else { return Err(no_response()) };
        tokio::spawn(write_frames(self.1, outbound));
        Ok(read_frames(self.0))
    }

    pub(super) async fn end_holder(mut self, request: EndHolderRequest) -> Result<(), Status> {
        let Kind::HolderEnded(_) = self.call(Kind::EndHolder(request)).await? else { return Err(no_response()) };
        Ok(())
    }

    pub(super) async fn admit(mut self, request: Vec<u8>) -> Result<Vec<u8>, Status> {
        let Kind::AdmissionAnswer(response) = self.call(Kind::AdmissionRequest(request)).await? else {
            return Err(no_response());
        };
        Ok(response)
    }

    pub(super) async fn tunnel(mut self, open: OpenTunnel) -> Result<ByteStream, Status> {
        let Kind::TunnelOpened(_) = self.call(Kind::OpenTunnel(open)).await? else { return Err(no_response()) };
        Ok(join(self.0, self.1))
    }

    async fn call(&mut self, request: Kind) -> Result<Kind, Status> {
        self.1.send(encode(request)).await?;
        match read(&mut self.0).await.ok_or_else(no_response)?.map_err(Status::invalid_argument)? {
            Kind::Failure(failure) if failure.reason() == FailureReason::NotHeld => {
                Err(Status::failed_precondition(failure.text))
            }
            Kind::Failure(failure) => Err(Status::unavailable(failure.text)),
            response => Ok(response),
        }
    }
}

/// Serves the call that the first message of a connection makes.
pub(super) async fn serve(service: PeerServer, stream: ByteStream) {
    let (mut reader, mut writer) = split(stream);
    let Some(first) = read(&mut reader).await else { return };
    let PeerServer { shared, info, .. } = &service;
    let allowed = |first| match first {
        Kind::AdmissionRequest(_) => Ok(first),
        _ => service.require_certificate().map(|()| first),
    };
    let response = match first.map_err(Status::invalid_argument).and_then(allowed) {
        Ok(Kind::Open(_)) => {
            if writer.send(encode(Kind::Opened(ChannelOpened {}))).await.is_ok() {
                let outbound = service.accept_channel(read_frames(reader));
                info.cancel.run_until_cancelled(write_frames(writer, outbound)).await;
            }
            return;
        }
        Ok(Kind::OpenTunnel(open)) => match tunnel::find_seat(&shared.tunnel, open).await {
            Ok(seat) => {
                info.admission.admit();
                if writer.send(encode(Kind::TunnelOpened(TunnelOpened {}))).await.is_ok() {
                    // The seat may have ended meanwhile.
                    let _ = seat.send(join(reader, writer));
                }
                return;
            }
            Err(status) => Err(status),
        },
        Ok(Kind::EndHolder(request)) => end_holder::serve(&shared.holder_ends, request).await.map(Kind::HolderEnded),
        Ok(Kind::AdmissionRequest(request)) => {
            admission::serve(&shared.admission, &request, info).await.map(Kind::AdmissionAnswer)
        }
        Ok(_) => Err(Status::invalid_argument("the first message must open a channel")),
        Err(status) => Err(status),
    };
    // Closing the connection before the caller does could discard the response.
    let responding = async {
        writer.send(encode(response.unwrap_or_else(|status| failure(&status)))).await?;
        SinkExt::<Bytes>::close(&mut writer).await?;
        tokio::io::copy(reader.get_mut(), &mut tokio::io::sink()).await
    };
    drop(timeout(CLOSE_TIMEOUT, responding).await);
}

fn split(stream: ByteStream) -> (Reader, Writer) {
    let (reader, writer) = tokio::io::split(stream);
    let codec = LengthDelimitedCodec::builder().max_frame_length(MAX_BYTES).new_codec();
    (FramedRead::new(reader, codec.clone()), FramedWrite::new(writer, codec))
}

/// Returns the whole connection again, with the bytes that were read ahead.
fn join(reader: Reader, writer: Writer) -> ByteStream {
    let buffered = std::io::Cursor::new(reader.read_buffer().clone().freeze());
    Box::new(tokio::io::join(buffered.chain(reader.into_inner()), writer.into_inner()))
}

/// Reads a message; none when the connection has ended.
async fn read(reader: &mut Reader) -> Option<Result<Kind, String>> {
    Some(match reader.next().await? {
        Ok(bytes) => {
            decode(bytes.freeze()).and_then(|message: PeerMessage| message.kind.ok_or("the message is empty".into()))
        }
        Err(error) if error.get_ref()?.is::<LengthDelimitedCodecError>() => {
            Err(format!("the message is larger than the limit of {MAX_BYTES} bytes"))
        }
        Err(_) => return None,
    })
}

fn read_frames(mut reader: Reader) -> Batches {
    let frames = async_stream::stream! {
        while let Some(message) = read(&mut reader).await {
            yield message.and_then(|message| match message {
                Kind::Frame(frame) => Ok(vec![frame]),
                Kind::Failure(failure) => Err(failure.text),
                _ => Err("the message is no frame".to_owned()),
            });
        }
    };
    frames.boxed()
}

async fn write_frames(mut writer: Writer, mut outbound: Batches) {
    let writing = async {
        while let Some(batch) = outbound.next().await {
            let messages = match batch {
                Ok(frames) => frames.into_iter().map(Kind::Frame).collect(),
                Err(text) => vec![failure(&Status::invalid_argument(text))],
            };
            writer.send_all(&mut futures_util::stream::iter(messages).map(encode).map(Ok)).await?;
        }
        SinkExt::<Bytes>::close(&mut writer).await
    };
    // The reader reports a connection that breaks.
    drop(writing.await);
}

fn encode(kind: Kind) -> Bytes {
    PeerMessage { kind: Some(kind) }.encode_to_vec().into()
}

fn failure(status: &Status) -> Kind {
    let reason = match status.code() {
        Code::FailedPrecondition => FailureReason::NotHeld,
        Code::Unavailable => FailureReason::Unavailable,
        _ => FailureReason::Unreadable,
    };
    Kind::Failure(Failure { reason: reason.into(), text: status.message().to_owned() })
}

fn no_response() -> Status {
    Status::unavailable("it gave no answer")
}
