//! An HTTP/1.1 connection, served by hyper.
//!
//! ```text
//! stream > timeout_stream > target_rewriter > hyper > Handler
//! ```

mod body;
mod charged_body;
mod excess_headers;
mod in_flight;
mod request_lines;
mod target_rewriter;
mod timeout_stream;

pub(super) use body::RequestBody;

use super::connection::{HEAD_LIST_MAX, Rejection, begin_request, respond};
use super::connection_drain::ConnectionDrain;
use super::request_body::Source;
use super::websocket::Takeover;
use super::{ClientConnection, Handler, Response, ServeOptions, ShutdownPhases};
use charged_body::charged;
use excess_headers::HYPER_HEADERS_MAX;
use futures_util::future::BoxFuture;
use http::{HeaderValue, StatusCode, header};
use hyper::body::Body;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use in_flight::InFlightRequests;
use pintle_flowcontrol::memory::{ConnectionMemory, NoMemory};
use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use target_rewriter::TargetRewriter;
use timeout_stream::TimeoutStream;
use tokio::io::{AsyncRead, AsyncWrite};

/// Reason why a connection has ended early.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error(transparent)]
    NoMemory(#[from] NoMemory),
}

/// Serves a connection until it ends, or is upgraded.
pub(super) async fn serve(
    options: &ServeOptions,
    handler: impl Handler,
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    client: ClientConnection,
    memory: &Arc<ConnectionMemory>,
    drain: ConnectionDrain,
) -> Result<(), Error> {
    let requests = InFlightRequests::new();
    let stream = TimeoutStream::new(stream, requests.clone(), Arc::clone(&client.unsent_changes));
    let stream = TargetRewriter::new(stream, requests.clone(), Arc::clone(memory));

    let service = service_fn(|request| {
        drain.begin();
        serve_request(handler.clone(), request, client.clone(), &requests, memory, &options.phases)
    });
    // The header read timeout of hyper is not set; see `TimeoutStream`.
    let connection = Builder::new()
        .max_buf_size(HEAD_LIST_MAX)
        .max_headers(HYPER_HEADERS_MAX)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();

    let mut connection = pin!(connection);
    let mut closing = pin!(memory.closing());
    let mut due = pin!(drain.clone().due());
    let mut aging = pin!(drain.clone().end_at_max_age(options.sources, options.connections.age_max));
    let mut is_draining = false;
    let mut has_aged_out = false;

    loop {
        tokio::select! {
            biased;
            () = &mut closing => return Err(NoMemory.into()),
            ended = &mut connection => return Ok(ended?),
            () = &mut due, if !is_draining => {
                is_draining = true;
                connection.as_mut().graceful_shutdown();
            }
            () = &mut aging, if !has_aged_out => has_aged_out = true,
        }
    }
}

/// Handles one request. The future is boxed: a watch lives much longer than the work for its response, and must
/// not keep the memory of that work.
fn serve_request<H: Handler>(
    handler: H,
    request: http::Request<hyper::body::Incoming>,
    client: ClientConnection,
    requests: &InFlightRequests,
    connection: &Arc<ConnectionMemory>,
    phases: &ShutdownPhases,
) -> BoxFuture<'static, Result<Response, Infallible>> {
    let has_body = !request.body().is_end_stream();
    let open = requests.begin(has_body, Some(phases.requests.token()));
    if let Some(length @ 1..) = request.body().size_hint().exact() {
        requests.set_body_length(length);
    }

    let mut request = request.map(|body| {
        if has_body { Some(Source::Http1(RequestBody::new(body, requests.clone()))) } else { None }
    });
    if let Some(upgrade) = request.extensions().get::<OnUpgrade>().cloned() {
        request.extensions_mut().insert(Takeover { upgrade, stop: phases.close.clone() });
    }

    let excess = requests.take_excess_headers();
    let restored = target_rewriter::restore(&mut request)
        .and_then(|()| excess.append_to(request.headers_mut()))
        .map_err(Rejection::from);

    // Here and not in the future, so that a rejected request is dropped before the next one is read.
    let memory = match restored.and_then(|()| begin_request(connection, &request)) {
        Ok(memory) => memory,
        Err(rejection) => {
            let mut response = rejection.response();
            if rejection == Rejection::NoMemory {
                close_after(&mut response);
            }
            return Box::pin(std::future::ready(Ok(open.track_response(response))));
        }
    };

    let announced = phases.announced.clone();
    Box::pin(async move {
        let handled = respond(&handler, request, client, &memory).await;
        let mut response = handled.response;

        let is_last = !handled.is_body_read || announced.is_cancelled();
        if is_last && response.status() != StatusCode::SWITCHING_PROTOCOLS {
            close_after(&mut response);
        }
        Ok(open.track_response(response.map(|body| charged(body, memory))))
    })
}

fn close_after(response: &mut Response) {
    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
}
