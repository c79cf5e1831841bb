//! Messages and errors in JSON, and the codec for messages whose type is known only by the schema.

use hyper::StatusCode;
use prost::Message;
use prost_reflect::{DeserializeOptions, DynamicMessage, MessageDescriptor, SerializeOptions};
use serde_json::{Value, json};
use tonic::{
    Code, Status,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};

/// Parses one message. As in etcd, an empty text is an empty message, unknown fields are ignored, and base64 may have
/// line breaks.
pub fn parse(text: &[u8], kind: MessageDescriptor) -> Result<DynamicMessage, Status> {
    if text.trim_ascii().is_empty() {
        return Ok(DynamicMessage::new(kind));
    }
    let options = DeserializeOptions::new().deny_unknown_fields(false);
    let message = serde_json::from_slice(text).and_then(|mut json| {
        remove_line_breaks(&mut json);
        DynamicMessage::deserialize_with_options(kind, json, &options)
    });
    message.map_err(|error| {
        Status::invalid_argument(format!("the request is invalid; keys and values must be in base64: {error}"))
    })
}

/// Removes the line breaks from all strings. The served requests have no text, only base64, numbers and names of enums.
fn remove_line_breaks(json: &mut Value) {
    match json {
        Value::String(text) => text.retain(|letter| !matches!(letter, '\r' | '\n')),
        Value::Array(items) => items.iter_mut().for_each(remove_line_breaks),
        Value::Object(fields) => fields.values_mut().for_each(remove_line_breaks),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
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
