//! The connections of the workload, which record latencies and failures.

use crate::client::Client;
use crate::failure::Failure;
use crate::measure::Meter;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use http::{Request, Response};
use http_body_util::BodyExt;
use pintle_soak::{Body, Connect, Connection, SendError};
use pintle_transport::ApiEndpoint;
use std::io;
use std::sync::Arc;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// Connects at the first request.
#[derive(Debug)]
struct MeteredConnection {
    endpoint: ApiEndpoint,
    meter: Arc<Meter>,
    client: OnceCell<Client>,
}

pub(super) fn connector(endpoint: ApiEndpoint, meter: Arc<Meter>) -> Connect {
    Box::new(move || {
        let endpoint = endpoint.clone();
        Arc::new(MeteredConnection { endpoint, meter: Arc::clone(&meter), client: OnceCell::new() })
    })
}

impl Connection for MeteredConnection {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Response<Body>, SendError>> {
        let exchange = async move {
            self.exchange(request).await.map_err(|error| {
                self.meter.note(&error);
                SendError::NoResponse(error.to_string())
            })
        };
        exchange.boxed()
    }
}

impl MeteredConnection {
    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Body>, Failure> {
        let mut client = self.client.get_or_try_init(|| Client::connect(&self.endpoint)).await?.share();
        let method = request.method().clone();
        let is_scrape = request.uri().path() == "/metrics";

        let start = Instant::now();
        let (status, body) = client.open(request).await?;
        if status.is_server_error() {
            self.meter.failed(format!("{method} with status {status}"));
        } else if status.is_success() && !is_scrape {
            self.meter.took(start.elapsed(), 0);
        }

        let body = body.into_data_stream().map_err(io::Error::other).boxed();
        Ok(Response::builder().status(status).body(body)?)
    }
}
