//! Serves a watch stream without tonic's encoder, whose buffer keeps the size of the largest message for as long as the stream lasts.

use bytes::{BufMut, Bytes};
use futures_util::StreamExt;
use http_body_util::StreamBody;
use hyper::{
    HeaderMap, Request, Response,
    body::Frame,
    header::{CONTENT_TYPE, HeaderValue},
};
use prost::Message;
use quorate_proto::etcd::etcdserverpb::{WatchRequest, WatchResponse, watch_server::Watch};
use tonic::{Status, Streaming, body::Body, codec::Codec};
use tonic_prost::ProstCodec;

use crate::Server;

/// Serves a gRPC request for `Watch`.
pub async fn serve(server: Server, request: Request<Body>) -> Response<Body> {
    let decoder = ProstCodec::<WatchResponse, WatchRequest>::default().decoder();
    let request = request.map(|body| Streaming::new_request(decoder, body, None, None));
    let mut responses = match server.watch(tonic::Request::from_http(request)).await {
        Ok(responses) => responses.into_inner(),
        Err(error) => return error.into_http(),
    };
    let frames = async_stream::stream! {
        let end = loop {
            match responses.next().await.map(|response| response.map(frame)) {
                Some(Ok(data)) => yield Ok(Frame::data(data)),
                Some(Err(error)) => break error,
                None => break Status::ok(""),
            }
        };
        let mut trailers = HeaderMap::new();
        yield end.add_header(&mut trailers).map(|()| Frame::trailers(trailers));
    };
    let mut response = Response::new(Body::new(StreamBody::new(frames)));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

/// Encodes a message after the flag for compression and its length.
fn frame(message: WatchResponse) -> Bytes {
    let length = message.encoded_len();
    let mut bytes = Vec::with_capacity(5 + length);
    bytes.put_u8(0);
    bytes.put_u32(length as u32);
    // The buffer grows as needed.
    let _ = message.encode(&mut bytes);
    bytes.into()
}
