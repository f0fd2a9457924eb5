//! Connections to the members, and the choice of a member for each call.
//!
//! ```text
//!   Pool -- Member -- Session   one HTTP/2 connection, shared by all calls and streams to the member
//!     |        |      '- CallStream   small calls on one gRPC stream, if the member offers it
//!     |        '- connector     background task that connects and reconnects
//!     |               '- verdict   whether the member is fit for work
//!     |- WriteChecks            end the wait for a member that was replaced or can't be reached
//!     |- continuity             rejects members with another history
//!     |    '- first_history     which history a new client starts with
//!     '- changed                wakes calls that wait for a connection, or for a fitter member
//! ```

mod call_stream;
mod connector;
mod continuity;
mod first_history;
mod member;
mod pool;
mod session;
mod verdict;

use std::sync::Arc;

use super::client::Tasks;

pub(super) use self::pool::{Pool, Purpose, TriedMembers};
pub(super) use self::session::Session;
pub(super) use session::response_lost;

/// Starts to connect to all endpoints.
pub(super) fn start(pool: Pool, tasks: &Tasks) -> Arc<Pool> {
    let pool = Arc::new(pool);
    for index in 0..pool.members.len() {
        tasks.spawn(connector::keep_connected(Arc::clone(&pool), index));
    }
    pool
}
