//! The handling of a gRPC call, which all generated clients and servers share. tonic does the work.

use crate::codec::SizedCodec;
use prost::Message;
use std::convert::Infallible;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::codegen::tokio_stream::Stream;
use tonic::codegen::{Body, BoxFuture, Service, StdError, http};
use tonic::server::{Grpc, NamedService};
use tonic::{Code, Request, Response, Status, Streaming};

/// The names that generated clients and servers use.
pub(crate) mod prelude {
    pub(crate) use super::{
        Client, Reply, RequestBody, ResponseFuture, Router, Server, not_ready, unknown_method,
    };
    pub(crate) use crate::codec::SizedCodec;
    pub(crate) use tonic::client::GrpcService;
    pub(crate) use tonic::codegen::http::uri::PathAndQuery;
    pub(crate) use tonic::codegen::tokio_stream::Stream;
    pub(crate) use tonic::codegen::{Body, Bytes, StdError, async_trait, http};
    pub(crate) use tonic::{IntoRequest, IntoStreamingRequest, Request, Status, Streaming};
}

/// The result of a call.
pub type Reply<R> = Result<Response<R>, Status>;

/// The HTTP response to a call. A failed call has one too, with the status in its headers.
pub type ResponseFuture = BoxFuture<http::Response<tonic::body::Body>, Infallible>;

/// A method of the service `T`, which takes `M` and responds with `R`. Both are a message or a stream of messages.
type Method<T, M, R> = for<'a> fn(&'a T, Request<M>) -> Pin<Box<dyn Future<Output = Reply<R>> + Send + 'a>>;

/// A client on the channel `T`. The generated code adds the methods of the service that `S` stands for.
#[derive(Clone, Debug)]
pub struct Client<T, S> {
    pub(crate) grpc: tonic::client::Grpc<T>,
    service: PhantomData<S>,
}

impl<T, S> Client<T, S> {
    /// A client on a channel that knows the address of its server.
    pub fn new(channel: T) -> Self {
        Client::with_origin(channel, http::Uri::default())
    }

    /// A client whose requests have the scheme and the authority of `origin`.
    pub fn with_origin(channel: T, origin: http::Uri) -> Self {
        Client { grpc: tonic::client::Grpc::with_origin(channel, origin), service: PhantomData }
    }

    /// Sets the maximum size of a response message in bytes. The default is 4 MiB.
    #[must_use]
    pub fn max_decoding_message_size(self, limit: usize) -> Self {
        Client { grpc: self.grpc.max_decoding_message_size(limit), ..self }
    }

    /// Sets the maximum size of a request message in bytes. By default, there is no limit.
    #[must_use]
    pub fn max_encoding_message_size(self, limit: usize) -> Self {
        Client { grpc: self.grpc.max_encoding_message_size(limit), ..self }
    }
}

/// The status of a call whose channel has failed before the request was sent.
pub(crate) fn not_ready(error: impl Into<StdError>) -> Status {
    Status::unknown(format!("Service was not ready: {}", error.into()))
}

/// Responds to a call of a method that the service does not have.
pub(crate) fn unknown_method() -> ResponseFuture {
    let mut response = http::Response::new(tonic::body::Body::default());
    let headers = response.headers_mut();
    headers.insert(Status::GRPC_STATUS, (Code::Unimplemented as i32).into());
    headers.insert(http::header::CONTENT_TYPE, tonic::metadata::GRPC_CONTENT_TYPE);
    Box::pin(async move { Ok(response) })
}

/// The body of an HTTP request that a server can read.
pub trait RequestBody: Body<Error: Into<StdError> + Send> + Send + 'static {}

impl<B: Body<Error: Into<StdError> + Send> + Send + 'static> RequestBody for B {}

/// Chooses the method of the service `T` by the path of a request. It is generated for each service.
pub trait Router<T>: Sized {
    /// Name of the service, with the package.
    const SERVICE: &'static str;

    /// Passes the request and its method to the function of `server` for that kind of call.
    fn route(server: &Server<T, Self>, request: http::Request<impl RequestBody>) -> ResponseFuture;
}

/// Decodes a request, calls the method of the service `T` that the router `P` chooses, and encodes its response.
#[derive(Debug)]
pub struct Server<T, P> {
    service: Arc<T>,
    router: PhantomData<P>,
    max_decoding_size: Option<usize>,
    max_encoding_size: Option<usize>,
}

impl<T, P> Server<T, P> {
    /// A server of this service.
    pub fn new(service: T) -> Self {
        Server::from_arc(Arc::new(service))
    }

    /// A server of a service that other servers share.
    pub fn from_arc(service: Arc<T>) -> Self {
        Server { service, router: PhantomData, max_decoding_size: None, max_encoding_size: None }
    }

    /// Sets the maximum size of a request message in bytes. The default is 4 MiB.
    #[must_use]
    pub fn max_decoding_message_size(self, limit: usize) -> Self {
        Server { max_decoding_size: Some(limit), ..self }
    }

    /// Sets the maximum size of a response message in bytes. By default, there is no limit.
    #[must_use]
    pub fn max_encoding_message_size(self, limit: usize) -> Self {
        Server { max_encoding_size: Some(limit), ..self }
    }
}

impl<T, P> Clone for Server<T, P> {
    fn clone(&self) -> Self {
        Server { service: Arc::clone(&self.service), ..*self }
    }
}

impl<T, P: Router<T>> NamedService for Server<T, P> {
    const NAME: &'static str = P::SERVICE;
}

impl<T, P: Router<T>, B: RequestBody> Service<http::Request<B>> for Server<T, P> {
    type Response = http::Response<tonic::body::Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> ResponseFuture {
        P::route(self, request)
    }
}

impl<T: Send + Sync + 'static, P> Server<T, P> {
    pub(crate) fn unary<B, M, R>(&self, request: http::Request<B>, method: Method<T, M, R>) -> ResponseFuture
    where
        B: RequestBody,
        M: Message + Default + 'static,
        R: Message + 'static,
    {
        let mut grpc = self.grpc::<M, R>();
        let handler = self.handler(method);
        Box::pin(async move { Ok(grpc.unary(handler, request).await) })
    }

    pub(crate) fn client_stream<B, M, R>(
        &self,
        request: http::Request<B>,
        method: Method<T, Streaming<M>, R>,
    ) -> ResponseFuture
    where
        B: RequestBody,
        M: Message + Default + 'static,
        R: Message + 'static,
    {
        let mut grpc = self.grpc::<M, R>();
        let handler = self.handler(method);
        Box::pin(async move { Ok(grpc.client_streaming(handler, request).await) })
    }

    pub(crate) fn server_stream<B, M, R, S>(
        &self,
        request: http::Request<B>,
        method: Method<T, M, S>,
    ) -> ResponseFuture
    where
        B: RequestBody,
        M: Message + Default + 'static,
        R: Message + 'static,
        S: Stream<Item = Result<R, Status>> + Send + 'static,
    {
        let mut grpc = self.grpc::<M, R>();
        let handler = self.handler(method);
        Box::pin(async move { Ok(grpc.server_streaming(handler, request).await) })
    }

    pub(crate) fn bidi_stream<B, M, R, S>(
        &self,
        request: http::Request<B>,
        method: Method<T, Streaming<M>, S>,
    ) -> ResponseFuture
    where
        B: RequestBody,
        M: Message + Default + 'static,
        R: Message + 'static,
        S: Stream<Item = Result<R, Status>> + Send + 'static,
    {
        let mut grpc = self.grpc::<M, R>();
        let handler = self.handler(method);
        Box::pin(async move { Ok(grpc.streaming(handler, request).await) })
    }

    fn grpc<M: Message + Default + 'static, R: Message + 'static>(&self) -> Grpc<SizedCodec<R, M>> {
        let grpc = Grpc::new(SizedCodec::default());
        grpc.apply_max_message_size_config(self.max_decoding_size, self.max_encoding_size)
    }

    fn handler<M, R>(&self, method: Method<T, M, R>) -> Handler<T, M, R> {
        Handler { service: Arc::clone(&self.service), method }
    }
}

/// A method with its service. tonic accepts a [`Service`] as the handler of all four kinds of calls.
struct Handler<T, M, R> {
    service: Arc<T>,
    method: Method<T, M, R>,
}

impl<T: Send + Sync + 'static, M: Send + 'static, R: 'static> Service<Request<M>> for Handler<T, M, R> {
    type Response = Response<R>;
    type Error = Status;
    type Future = BoxFuture<Response<R>, Status>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<M>) -> Self::Future {
        let (service, method) = (Arc::clone(&self.service), self.method);
        Box::pin(async move { method(&service, request).await })
    }
}
