//! Ends the intervals of the accounts that `pintle top` shows.

use pintle_handlers::Server;
use std::sync::Arc;

pub(super) async fn run(server: Arc<Server>) {
    server.flows.accounts.run().await;
}
