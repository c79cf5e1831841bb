//! `CallService`: calls of other services, one after the other on one stream.

use std::sync::Arc;

use futures_util::StreamExt;
use hyper::{HeaderMap, http::Extensions};
use quorate_agent_access::{Method, Permit};
use quorate_agent_host::scheduling;
use quorate_proto::v1::{
    StreamCallsRequest, StreamCallsResponse, barrier_service_server::BarrierService, call_service_server::CallService,
    lock_service_server::LockService, name_service_server::NameService, stream_calls_request::Call,
    stream_calls_response::Call as CallResponse, value_service_server::ValueService,
};
use tonic::{Request, Response, Status, Streaming, metadata::MetadataMap};

use super::{
    intake::decode_error,
    shared::{
        context::{Caller, Context, Handlers, RpcResult, RpcStream},
        deadline::with_timeout,
        error::ApiError,
        request::parse_duration,
    },
};

/// The method whose calls each get a permit of their own.
pub const STREAM_CALLS: &str = "CallService/StreamCalls";

/// Implements `CallService`.
#[derive(Clone, Debug)]
pub struct CallHandler(pub Arc<Context>);

/// The client of one stream.
struct Client {
    context: Arc<Context>,
    headers: HeaderMap,
    extensions: Extensions,
}

impl Client {
    async fn respond(&self, request: StreamCallsRequest) -> Result<StreamCallsResponse, Status> {
        let time_limit = request.timeout.map(|timeout| parse_duration("timeout", timeout)).transpose()?;
        let call = request.call.ok_or_else(|| ApiError::bad_request("call", "is missing, or unknown to this agent"))?;
        // In a box, so that a stream between two calls takes little memory.
        let response = with_timeout(time_limit, Box::pin(self.execute(call, request.require_quorum))).await?;
        Ok(StreamCallsResponse { call: Some(response) })
    }

    /// Executes a call with a permit of its own, under the current access rules (A1).
    async fn execute(&self, call: Call, requires_quorum: bool) -> Result<CallResponse, Status> {
        let method = Method::by_path(method_path(&call)).ok_or(ApiError::Internal("a method declares no right"))?;
        let requires_quorum = requires_quorum || matches!(&call, Call::GetValue(read) if read.require_quorum);
        let _in_progress = scheduling::ActiveCall::begin();
        let permitted = async {
            let permit =
                Permit::issue(self.context.gate.clone(), method, (&self.headers, &self.extensions), false).await;
            let caller = Caller { context: Arc::clone(&self.context), permit: permit.map_err(ApiError::from)? };
            // Only this method needs the origin of a call, since it may open a session.
            let mut extensions =
                if matches!(call, Call::EnterBarrier(_)) { self.extensions.clone() } else { Extensions::new() };
            extensions.insert(caller);
            dispatch(call, extensions).await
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
        async fn dispatch(call: Call, from: Extensions) -> Result<CallResponse, Status> {
            match call {$(
                Call::$method(message) => {
                    let request = Request::from_parts(MetadataMap::new(), from, message);
                    Ok(CallResponse::$method(<Handlers as $service>::$function(&Handlers, request).await?.into_inner()))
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
    GetValue => ValueService::get_value;
    PutValue => ValueService::put_value;
    DeleteValue => ValueService::delete_value;
    ChangeValues => ValueService::change_values;
}

#[tonic::async_trait]
impl CallService for CallHandler {
    type StreamCallsStream = RpcStream<StreamCallsResponse>;

    async fn stream_calls(
        &self,
        request: Request<Streaming<StreamCallsRequest>>,
    ) -> RpcResult<Self::StreamCallsStream> {
        let (metadata, extensions, requests) = request.into_parts();
        let client = Client { context: Arc::clone(&self.0), headers: metadata.into_headers(), extensions };
        Ok(Response::new(Box::pin(async_stream::try_stream! {
            let stopping = &client.context.stopping;
            let mut requests = std::pin::pin!(requests.take_until(stopping.cancelled()));
            while let Some(request) = requests.next().await {
                yield client.respond(request.map_err(|error| decode_error(&error).unwrap_or(error))?).await?;
            }
            if stopping.is_cancelled() {
                Err(ApiError::Stopping)?;
            }
        })))
    }
}
