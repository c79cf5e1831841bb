//! `CallService`: calls of other services, one after the other on one stream.

use std::{pin::Pin, sync::Arc};

use futures_util::{Stream, StreamExt, future::BoxFuture};
use hyper::{HeaderMap, http::Extensions};
use quorate_proto::v1::{
    StreamCallsRequest, StreamCallsResponse, barrier_service_server::BarrierService, call_service_server::CallService,
    lock_service_server::LockService, name_service_server::NameService, stream_calls_request::Call,
    stream_calls_response::Call as Answer, value_service_server::ValueService,
};
use tonic::{Request, Response, Status, Streaming, metadata::MetadataMap};

use super::{
    barrier::Barriers,
    intake::unreadable,
    lock::Locks,
    name::Names,
    shared::{context::Context, deadline::within, error::ApiError, request::span},
    value::Values,
};
use crate::{
    access::{Method, Permit},
    scheduling,
};

/// The method whose calls each get a permit of their own.
pub const STREAM_CALLS: &str = "CallService/StreamCalls";

/// Implements `CallService`.
#[derive(Clone, Debug)]
pub struct CallStreams(pub Arc<Context>);

/// The client of one stream.
struct Caller {
    context: Arc<Context>,
    headers: HeaderMap,
    from: Extensions,
}

impl Caller {
    async fn answer(&self, request: StreamCallsRequest) -> Result<StreamCallsResponse, Status> {
        let limit = request.timeout.map(|timeout| span("timeout", timeout)).transpose()?;
        let call = request.call.ok_or_else(|| ApiError::bad_request("call", "is missing, or unknown to this agent"))?;
        Ok(StreamCallsResponse { call: Some(within(limit, self.route(call, request.require_quorum)).await?) })
    }

    fn route(&self, call: Call, requires_quorum: bool) -> BoxFuture<'_, Result<Answer, Status>> {
        // Only this method needs the origin of a call, since it may open a session.
        let from = if matches!(call, Call::EnterBarrier(_)) { self.from.clone() } else { Extensions::new() };
        macro_rules! route {
            ($($method:ident => $service:literal, $server:ident::$function:ident;)*) => {
                match call {$(
                    Call::$method(message) => Box::pin(async move {
                        let server = $server(Arc::clone(&self.context));
                        let request = Request::from_parts(MetadataMap::new(), from, message);
                        let path = concat!("/quorate.v1.", $service, "/", stringify!($method));
                        self.permitted(path, requires_quorum, server.$function(request)).await.map(Answer::$method)
                    }),
                )*}
            };
        }
        route! {
            AcquireLock => "LockService", Locks::acquire_lock;
            ReleaseLock => "LockService", Locks::release_lock;
            BindName => "NameService", Names::bind_name;
            UnbindName => "NameService", Names::unbind_name;
            EnterBarrier => "BarrierService", Barriers::enter_barrier;
            LeaveBarrier => "BarrierService", Barriers::leave_barrier;
            PutValue => "ValueService", Values::put_value;
            DeleteValue => "ValueService", Values::delete_value;
            ChangeValues => "ValueService", Values::change_values;
        }
    }

    /// Executes a call as the method at this path, under the current access rules (A1).
    async fn permitted<T>(
        &self,
        path: &str,
        requires_quorum: bool,
        call: BoxFuture<'_, Result<Response<T>, Status>>,
    ) -> Result<T, Status> {
        let method = Method::at(path).ok_or(ApiError::Internal("a method declares no right"))?;
        let _under_way = scheduling::Call::begin();
        let call = async {
            let permit = Permit::issue(self.context.gate.clone(), method, (&self.headers, &self.from), false).await;
            permit.map_err(ApiError::from)?.scope(call).await.map(Response::into_inner)
        };
        if requires_quorum { self.context.requiring_quorum(method, call).await } else { call.await }
    }
}

#[tonic::async_trait]
impl CallService for CallStreams {
    type StreamCallsStream = Pin<Box<dyn Stream<Item = Result<StreamCallsResponse, Status>> + Send>>;

    async fn stream_calls(
        &self,
        request: Request<Streaming<StreamCallsRequest>>,
    ) -> Result<Response<Self::StreamCallsStream>, Status> {
        let (metadata, from, requests) = request.into_parts();
        let caller = Caller { context: Arc::clone(&self.0), headers: metadata.into_headers(), from };
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let stopping = &caller.context.stopping;
            let mut requests = std::pin::pin!(requests.take_until(stopping.cancelled()));
            while let Some(request) = requests.next().await {
                yield caller.answer(request.map_err(|why| unreadable(&why).unwrap_or(why))?).await?;
            }
            if stopping.is_cancelled() {
                Err(ApiError::Stopping)?;
            }
        })))
    }
}
