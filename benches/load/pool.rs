//! Pool of connections.

use crate::client::Client;
use crate::failure::Failure;
use crate::progress::for_each;
use pintle_transport::ApiEndpoint;
use std::slice;

/// Number of handshakes in flight.
const CONCURRENT_CONNECTS: usize = 16;

/// Open connections, evenly shared by the clients.
#[derive(Debug, Default)]
pub(crate) struct Pool(Vec<Client>);

impl Pool {
    /// Opens the connections.
    ///
    /// # Errors
    /// If one of them can't be opened.
    pub(crate) async fn open(endpoint: &ApiEndpoint, connections: usize) -> Result<Pool, Failure> {
        Pool::spread(slice::from_ref(endpoint), connections).await
    }

    /// Opens the connections to these servers in turn.
    pub(crate) async fn spread(endpoints: &[ApiEndpoint], connections: usize) -> Result<Pool, Failure> {
        let connect = async |number: usize| Client::connect(&endpoints[number % endpoints.len()]).await;
        Ok(Pool(for_each(connections.max(1), CONCURRENT_CONNECTS, "connections", connect).await?))
    }

    /// Client on the connection for this number.
    pub(crate) fn client(&self, number: usize) -> Client {
        self.0[number % self.0.len()].share()
    }
}
