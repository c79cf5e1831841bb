//! `CallService`: calls of other services, one after the other on one stream.

use std::sync::Arc;

use futures_util::StreamExt;
use hyper::{HeaderMap, http::Extensions};
use quorate_proto::v1::{
    StreamCallsRequest, StreamCallsResponse, barrier_service_server::BarrierService, call_service_server::CallService,
    lock_service_server::LockService, name_service_server::NameService, stream_calls_request::Call,
    stream_calls_response::Call as Answer, value_service_server::ValueService,
};
use tonic::{Request, Response, Status, Streaming, metadata::MetadataMap};

use super::{
    intake::unreadable,
    shared::{
        context::{Caller, Context, Handlers, RpcResult, RpcStream},
        deadline::within,
        error::ApiError,
        request::span,
    },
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
struct Client {
    context: Arc<Context>,
    headers: HeaderMap,
    from: Extensions,
}

impl Client {
    async fn answer(&self, request: StreamCallsRequest) -> Result<StreamCallsResponse, Status> {
        let limit = request.timeout.map(|timeout| span("timeout", timeout)).transpose()?;
        let call = request.call.ok_or_else(|| ApiError::bad_request("call", "is missing, or unknown to this agent"))?;
        // In a box, so that a stream between two calls takes little memory.
        let response = within(limit, Box::pin(self.execute(call, request.require_quorum))).await?;
        Ok(StreamCallsResponse { call: Some(response) })
    }

    /// Executes a call with a permit of its own, under the current access rules (A1).
    async fn execute(&self, call: Call, requires_quorum: bool) -> Result<Answer, Status> {
        let method = Method::at(method_path(&call)).ok_or(ApiError::Internal("a method declares no right"))?;
        let _under_way = scheduling::Call::begin();
        let permitted = async {
            let permit = Permit::issue(self.context.gate.clone(), method, (&self.headers, &self.from), false).await;
            let caller = Caller { context: Arc::clone(&self.context), permit: permit.map_err(ApiError::from)? };
            // Only this method needs the origin of a call, since it may open a session.
            let mut from = if matches!(call, Call::EnterBarrier(_)) { self.from.clone() } else { Extensions::new() };
            from.insert(caller);
            dispatch(call, from).await
        };
        if requires_quorum { self.context.requiring_quorum(method, permitted).await } else { permitted.await }
    }
}

macro_rules! routes {
    ($($method:ident => $service:ident::$function:ident;)*) => {
        /// Returns the request path of the method that a call stands for.
        fn method_path(call: &Call) -> &'static str {
            match call {
                $(Call::$method(_) => concat!("/quorate.v1.", stringify!($service), "/", stringify!($method)),)*
            }
        }

        /// Passes a call to the handler of its method.
        async fn dispatch(call: Call, from: Extensions) -> Result<Answer, Status> {
            match call {$(
                Call::$method(message) => {
                    let request = Request::from_parts(MetadataMap::new(), from, message);
                    Ok(Answer::$method(<Handlers as $service>::$function(&Handlers, request).await?.into_inner()))
                }
            )*}
        }
    };
}

routes! {
    AcquireLock => LockService::acquire_lock;
    ReleaseLock => LockService::release_lock;
    BindName => NameService::bind_name;
    UnbindName => NameService::unbind_name;
    EnterBarrier => BarrierService::enter_barrier;
    LeaveBarrier => BarrierService::leave_barrier;
    PutValue => ValueService::put_value;
    DeleteValue => ValueService::delete_value;
    ChangeValues => ValueService::change_values;
}

#[tonic::async_trait]
impl CallService for CallStreams {
    type StreamCallsStream = RpcStream<StreamCallsResponse>;

    async fn stream_calls(
        &self,
        request: Request<Streaming<StreamCallsRequest>>,
    ) -> RpcResult<Self::StreamCallsStream> {
        let (metadata, from, requests) = request.into_parts();
        let client = Client { context: Arc::clone(&self.0), headers: metadata.into_headers(), from };
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let stopping = &client.context.stopping;
            let mut requests = std::pin::pin!(requests.take_until(stopping.cancelled()));
            while let Some(request) = requests.next().await {
                yield client.answer(request.map_err(|why| unreadable(&why).unwrap_or(why))?).await?;
            }
            if stopping.is_cancelled() {
                Err(ApiError::Stopping)?;
            }
        })))
    }
}
