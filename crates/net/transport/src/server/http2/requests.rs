//! Starts the requests of a connection. Each handler runs as a task, so that a connection can use several
//! cores, and a slow handler delays no other stream.

use super::exchange::Exchange;
use super::reply::Reply;
use super::request_pipe::{PipeReader, pipe};
use super::wakeups::StreamWaker;
use crate::server::connection::{begin_request, respond};
use crate::server::connection_drain::ConnectionDrain;
use crate::server::request_body::Source;
use crate::server::request_target::{self, TooLarge};
use crate::server::{ClientConnection, Handler, Response, ServeOptions, response};
use http::header::EXPECT;
use http::uri::Parts;
use http::{Method, Request, Uri, Version};
use pintle_flowcontrol::memory::{ConnectionMemory, RequestMemory};
use pintle_http2::{HeadTooLarge, Malformed, RequestHead};
use pintle_sources::Sources;
use std::sync::Arc;
use tokio_util::task::{AbortOnDropHandle, TaskTracker};

/// What the requests of one connection start from.
pub(super) struct Requests<H> {
    /// Each running handler has a reference.
    server: Arc<Server<H>>,
    memory: Arc<ConnectionMemory>,
    /// Open requests of all connections.
    tracker: TaskTracker,
    drain: ConnectionDrain,
    sources: Sources,
    goaway_chance: f64,
    has_begun: bool,
}

struct Server<H> {
    handler: H,
    client: ClientConnection,
}

impl<H: Handler> Requests<H> {
    pub(super) fn new(
        options: &ServeOptions,
        handler: H,
        client: ClientConnection,
        memory: &Arc<ConnectionMemory>,
        drain: ConnectionDrain,
    ) -> Requests<H> {
        Requests {
            server: Arc::new(Server { handler, client }),
            memory: Arc::clone(memory),
            tracker: options.phases.requests.clone(),
            drain,
            sources: options.sources,
            goaway_chance: options.connections.goaway_chance,
            has_begun: false,
        }
    }

    /// Returns whether any handler has not returned yet.
    pub(super) fn has_handlers(&self) -> bool {
        Arc::strong_count(&self.server) > 1
    }

    /// Starts the request of a new stream. It is charged here, before the next one is read.
    ///
    /// # Errors
    /// For an invalid target.
    pub(super) fn open(
        &mut self,
        head: Result<RequestHead, HeadTooLarge>,
        waker: StreamWaker,
    ) -> Result<Exchange, Malformed> {
        if !self.has_begun {
            self.has_begun = true;
            self.drain.begin();
        }
        // As in kube-apiserver, GOAWAY at random applies only to HTTP/2: HTTP/1.1 clients open new connections
        // often enough.
        self.drain.goaway_by_chance(self.sources, self.goaway_chance);

        let Ok(head) = head else { return Ok(self.reject(TooLarge.response(), waker)) };
        let forbidden_header = head.forbidden_header;
        let (writer, reader) = if head.has_body {
            let expects_continue = expects_continue(&head);
            let (writer, reader) = pipe(head.content_length, expects_continue, waker.waker().clone());
            (Some(writer), Some(reader))
        } else {
            (None, None)
        };

        let request = build_request(head, reader)?;
        if let Some(header) = forbidden_header {
            let response = response::text(400, format!("{header}\n"));
            return Ok(self.reject(for_method(request.method(), response), waker));
        }

        let memory = match begin_request(&self.memory, &request) {
            Ok(memory) => memory,
            Err(rejection) => {
                return Ok(self.reject(for_method(request.method(), rejection.response()), waker));
            }
        };

        // Boxed, because tokio copies the future of a task several times.
        let handler = Box::pin(handle(Arc::clone(&self.server), request, Arc::clone(&memory)));
        #[expect(clippy::disallowed_methods, reason = "the handle stops the task")]
        let task = tokio::spawn(handler);
        Ok(Exchange::handled(AbortOnDropHandle::new(task), writer, memory, waker, self.tracker.token()))
    }

    fn reject(&self, response: Response, waker: StreamWaker) -> Exchange {
        Exchange::rejected(Reply::new(response, None), waker, self.tracker.token())
    }
}

async fn handle<H: Handler>(
    server: Arc<Server<H>>,
    request: Request<Option<Source>>,
    memory: Arc<RequestMemory>,
) -> Reply {
    // A request body that remains unread ends only its stream.
    let handled = respond(&server.handler, request, server.client.clone(), &memory).await;
    Reply::new(handled.response, Some(&memory))
}

fn for_method(method: &Method, response: Response) -> Response {
    if method == Method::HEAD { response::without_body(response) } else { response }
}

fn expects_continue(head: &RequestHead) -> bool {
    head.headers.get(EXPECT).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"))
}

fn build_request(head: RequestHead, body: Option<PipeReader>) -> Result<Request<Option<Source>>, Malformed> {
    let mut request = Request::new(body.map(Source::Http2));
    let mut uri = Parts::default();
    if let Some(path) = head.path {
        uri.path_and_query = Some(request_target::parse(path, request.extensions_mut()).ok_or(Malformed)?);
    }
    // `Uri` can't have a scheme without an authority.
    if head.authority.is_some() {
        uri.scheme = head.scheme;
        uri.authority = head.authority;
    }

    *request.uri_mut() = Uri::from_parts(uri).map_err(|_| Malformed)?;
    *request.method_mut() = head.method;
    *request.version_mut() = Version::HTTP_2;
    *request.headers_mut() = head.headers;
    Ok(request)
}
