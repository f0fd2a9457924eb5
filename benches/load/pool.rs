//! Pool of connections.

use crate::client::Client;
use crate::failure::Failure;
use pintle_transport::ApiEndpoint;

/// Open connections, evenly shared by the clients.
#[derive(Debug)]
pub(crate) struct Pool(Vec<Client>);

impl Pool {
    /// Opens the connections.
    ///
    /// # Errors
    /// If one of them can't be opened.
    pub(crate) async fn open(endpoint: &ApiEndpoint, connections: usize) -> Result<Pool, Failure> {
        let mut clients = Vec::new();
        for _ in 0..connections.max(1) {
            clients.push(Client::connect(endpoint).await?);
        }
        Ok(Pool(clients))
    }

    /// Client on the connection for this number.
    pub(crate) fn client(&self, number: usize) -> Client {
        self.0[number % self.0.len()].share()
    }
}
