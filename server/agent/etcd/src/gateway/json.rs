//! Messages and errors in JSON, and the codec for messages whose type is known only by the schema.

use hyper::StatusCode;
use prost::Message;
use prost_reflect::{DeserializeOptions, DynamicMessage, MessageDescriptor, SerializeOptions};
use serde_json::json;
use tonic::{
    Code, Status,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};

/// Parses one message. As in etcd, an empty text is an empty message, and unknown fields are ignored.
pub fn parse(text: &[u8], kind: MessageDescriptor) -> Result<DynamicMessage, Status> {
    if text.trim_ascii().is_empty() {
        return Ok(DynamicMessage::new(kind));
    }
    let (mut json, options) =
        (serde_json::Deserializer::from_slice(text), DeserializeOptions::new().deny_unknown_fields(false));
    let message = DynamicMessage::deserialize_with_options(kind, &mut json, &options);
    message.and_then(|message| json.end().map(|()| message)).map_err(|error| {
        Status::invalid_argument(format!("the request is invalid; keys and values must be in base64: {error}"))
    })
}

/// Returns a message with the names of the schema, as etcd does.
pub fn message_json(message: &DynamicMessage) -> String {
    let mut json = serde_json::Serializer::new(Vec::new());
    // Writing to memory cannot fail.
    let _ = message.serialize_with_options(&mut json, &SerializeOptions::new().use_proto_field_name(true));
    String::from_utf8(json.into_inner()).unwrap_or_default()
}

/// Returns an error with the fields of etcd 3.6, and also those of earlier versions that clients still read.
pub fn error_json(error: &Status, is_stream: bool) -> String {
    let (code, message) = (i32::from(error.code()), error.message());
    let http_code = http_status(error.code()).as_u16();
    match is_stream {
        true => json!({ "error": { "code": code, "message": message, "grpc_code": code, "http_code": http_code } }),
        false => json!({ "code": code, "message": message, "error": message }),
    }
    .to_string()
}

/// Returns the status that gRPC gateways give a code.
pub fn http_status(code: Code) -> StatusCode {
    match code {
        Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
        Code::Unauthenticated => StatusCode::UNAUTHORIZED,
        Code::PermissionDenied => StatusCode::FORBIDDEN,
        Code::NotFound => StatusCode::NOT_FOUND,
        Code::AlreadyExists | Code::Aborted => StatusCode::CONFLICT,
        Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
        Code::Unimplemented => StatusCode::NOT_IMPLEMENTED,
        Code::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        Code::DeadlineExceeded => StatusCode::GATEWAY_TIMEOUT,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// Encodes any message, and decodes those of this type.
#[derive(Clone)]
pub struct DynamicCodec(pub MessageDescriptor);

impl Codec for DynamicCodec {
    type Encode = DynamicMessage;
    type Decode = DynamicMessage;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        self.clone()
    }

    fn decoder(&mut self) -> Self {
        self.clone()
    }
}

impl Encoder for DynamicCodec {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, message: DynamicMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode(buffer).map_err(|error| Status::internal(error.to_string()))
    }
}

impl Decoder for DynamicCodec {
    type Item = DynamicMessage;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<DynamicMessage>, Status> {
        DynamicMessage::decode(self.0.clone(), buffer).map(Some).map_err(|error| Status::internal(error.to_string()))
    }
}
