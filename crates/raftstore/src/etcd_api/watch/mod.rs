//! The Watch service. A stream can have any number of watches. Watches progress only while the client reads the stream,
//! so a slow client delays nobody else; they continue from their positions.

mod progress;
mod response;
mod task;
mod watch_stream;

use super::Service;
use super::interceptor::wants_leader;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use pintle_wire::etcdserverpb::watch_server::Watch;
use pintle_wire::etcdserverpb::{WatchRequest, WatchResponse};
use std::sync::Arc;
use tonic::{Request, Response, Status, Streaming, async_trait};
use watch_stream::ServerWatchStream;

#[async_trait]
impl Watch for Service {
    type WatchStream = BoxStream<'static, Result<WatchResponse, Status>>;

    async fn watch(
        &self,
        request: Request<Streaming<WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let is_leader_required = wants_leader(request.metadata());
        let requests = self.admit(request)?;

        let service = Arc::new(self.clone());
        let stream = ServerWatchStream::new(Arc::clone(&service), requests.boxed());
        let responses = stream::unfold(Some(stream), |stream| async move {
            let mut stream = stream?;
            match stream.next().await {
                Ok(response) => Some((Ok(response), Some(stream))),
                Err(status) => Some((Err(status), None)),
            }
        });

        let leader_lost = stream::once(async move { service.leader_lost(is_leader_required).await });
        Ok(Response::new(until(responses.boxed(), leader_lost.boxed())))
    }
}

/// Forwards `responses` until they end or `end` returns the status with which the stream has to end.
fn until(
    responses: BoxStream<'static, Result<WatchResponse, Status>>,
    end: BoxStream<'static, Status>,
) -> BoxStream<'static, Result<WatchResponse, Status>> {
    stream::unfold(Some((responses, end)), |streams| async move {
        let (mut responses, mut end) = streams?;
        tokio::select! {
            biased;
            response = responses.next() => response.map(|response| (response, Some((responses, end)))),
            Some(status) = end.next() => Some((Err(status), None)),
        }
    })
    .boxed()
}
