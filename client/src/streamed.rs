//! Sends the most frequent calls as messages on long-lived streams, which is faster than a new gRPC call each time.
//!
//! A stream carries one call at a time, so a waiting call blocks no other call, and dropping the stream cancels only
//! its call.

use std::sync::atomic::Ordering;
use std::task::Poll;

use futures_util::stream::poll_fn;
use prost::Message;
use quorate_proto::v1::call_service_client::CallServiceClient;
use quorate_proto::v1::stream_calls_request::Call;
use quorate_proto::v1::stream_calls_response::Call as Answer;
use quorate_proto::v1::{self, StreamCallsRequest};
use tokio::sync::mpsc;
use tonic::{Code, Response, Status};

use crate::attempt::{Attempt, CallStream};
use crate::error::stream_ended;

/// Maximum size of a message on a stream that stays open, in bytes. A larger one gains nothing, and both ends would keep a
/// buffer of its size.
const MAX_MESSAGE_BYTES: usize = 16 * 1024;

impl Attempt {
    fn may_stream(&self, message: &impl Message) -> bool {
        self.at.is_none()
            && !self.streams.are_unknown.load(Ordering::Relaxed)
            && message.encoded_len() <= MAX_MESSAGE_BYTES
    }

    async fn exchange(&self, call: Call) -> Result<Option<Answer>, Status> {
        let timeout = self.timeout().and_then(|timeout| timeout.try_into().ok());
        let request = StreamCallsRequest { timeout, call: Some(call), require_quorum: self.require_quorum };
        let mut stream = match self.streams.take() {
            Some(stream) => {
                // If the stream has just ended, its responses say why.
                let _ = stream.requests.send(request);
                stream
            }
            None => Box::pin(self.open(request)).await?,
        };
        let response = stream.responses.message().await?.ok_or_else(stream_ended)?;
        if response.encoded_len() <= MAX_MESSAGE_BYTES {
            self.streams.put_back(stream);
        }
        Ok(response.call)
    }

    async fn open(&self, first: StreamCallsRequest) -> Result<CallStream, Status> {
        let (requests, mut receiver) = mpsc::unbounded_channel();
        let _ = requests.send(first);
        // The request of a call that was cancelled meanwhile is not sent.
        let outgoing = poll_fn(move |cx| if receiver.is_closed() { Poll::Ready(None) } else { receiver.poll_recv(cx) });
        let mut stub = CallServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size);
        let responses = stub.stream_calls(self.request_without_timeout(outgoing)).await?.into_inner();
        Ok(CallStream { requests, responses })
    }
}

/// Methods of [`Attempt`] that make a call on a stream where that is possible, and with the stub of its service otherwise.
macro_rules! streamed {
    ($($stub:ident.$function:ident: $method:ident($request:ident $(, $age:ident)?) -> $response:ident;)*) => {
        impl Attempt {$(
            pub(crate) async fn $function(self, message: &v1::$request) -> Result<Response<v1::$response>, Status> {
                let request = || v1::$request { $($age: self.request_age(),)? ..message.clone() };
                if self.may_stream(message) {
                    match self.exchange(Call::$method(request())).await {
                        Ok(Some(Answer::$method(response))) => return Ok(Response::new(response)),
                        Ok(_) => return Err(Status::internal("the agent sent the response of another method")),
                        Err(status) if status.code() != Code::Unimplemented => return Err(status),
                        Err(_) => self.streams.are_unknown.store(true, Ordering::Relaxed),
                    }
                }
                Box::pin(async { self.$stub().$function(self.request(request())).await }).await
            }
        )*}
    };
}

streamed! {
    locks.acquire_lock: AcquireLock(AcquireLockRequest) -> AcquireLockResponse;
    locks.release_lock: ReleaseLock(ReleaseLockRequest, request_age) -> ReleaseLockResponse;
    names.bind_name: BindName(BindNameRequest, request_age) -> BindNameResponse;
    names.unbind_name: UnbindName(UnbindNameRequest, request_age) -> UnbindNameResponse;
    barriers.enter_barrier: EnterBarrier(EnterBarrierRequest) -> EnterBarrierResponse;
    barriers.leave_barrier: LeaveBarrier(LeaveBarrierRequest) -> LeaveBarrierResponse;
    values.get_value: GetValue(GetValueRequest) -> GetValueResponse;
    values.put_value: PutValue(PutValueRequest, request_age) -> PutValueResponse;
    values.delete_value: DeleteValue(DeleteValueRequest, request_age) -> DeleteValueResponse;
    values.change_values: ChangeValues(ChangeValuesRequest, request_age) -> ChangeValuesResponse;
}
