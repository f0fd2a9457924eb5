//! Our History service, through which API servers read the archives of the members.

use super::Service;
use super::interceptor::Needs;
use pintle_wire::pintle::history::history_server::History;
use pintle_wire::pintle::history::{ReadRequest, ReadResponse};
use tonic::{Request, Response, Status};

impl History for Service {
    /// As a snapshot does, the files have the keys of all tenants, and the hashes of passwords.
    async fn read(&self, request: Request<ReadRequest>) -> Result<Response<ReadResponse>, Status> {
        let (node, request) = self.admit(request, Needs::CurrentRoot).await?;
        Ok(Response::new(node.read_history(request).await))
    }
}
