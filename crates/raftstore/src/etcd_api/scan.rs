//! The service for API servers that extends etcd's API.

use super::Service;
use futures_util::stream::{BoxStream, StreamExt};
use pintle_wire::pintle::scan::scan_server::Scan;
use pintle_wire::pintle::scan::{ScanRequest, ScanResponse};
use tonic::{Request, Response, Status, async_trait};

#[async_trait]
impl Scan for Service {
    type ScanStream = BoxStream<'static, Result<ScanResponse, Status>>;

    async fn scan(&self, request: Request<ScanRequest>) -> Result<Response<Self::ScanStream>, Status> {
        let request = self.admit(request)?;
        let parts = self.node.scan(request).await?;
        Ok(Response::new(parts.map(|part| part.map_err(Status::from)).boxed()))
    }
}
