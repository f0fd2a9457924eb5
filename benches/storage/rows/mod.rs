//! Table of all benchmarks.

mod disk;
mod keys;
mod state;
mod watch;

use crate::cluster::{Cluster, Kind, Programs};
use crate::failure::Failure;
use crate::load::Measured;
use Work::{Keys, Watch};
pub(crate) use disk::{DiskUsage, INTERVALS, Workload};
use keys::Operation::{self, Get, List, Put, ReadTxn, Txn};
pub(crate) use state::{Phase, Volume, measure as measure_state};
use std::path::Path;
use std::time::Duration;

/// Benchmark of one operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    /// Name for --rows.
    pub(crate) name: &'static str,
    /// Description in the table.
    pub(crate) title: &'static str,
    work: Work,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    /// The operation, the number of clients, and the number of their connections.
    Keys(Operation, usize, usize),
    Watch {
        connections: usize,
        streams: usize,
        watches: usize,
    },
}

/// All benchmarks of operations.
pub(crate) const ROWS: [Row; 12] = [
    Row::new("put-1", "put, 1 client", Keys(Put, 1, 1)),
    Row::new("put-64", "put, 64 clients on 4 connections", Keys(Put, 64, 4)),
    Row::new("put-64-each", "put, 64 clients on 64 connections", Keys(Put, 64, 64)),
    Row::new("put-512", "put, 512 clients on 4 connections", Keys(Put, 512, 4)),
    Row::new("txn-64", "txn (compare mod revision, put), 64 clients on 4 connections", Keys(Txn, 64, 4)),
    Row::new("get-1", "range of one key, 1 client", Keys(Get, 1, 1)),
    Row::new("get-64", "range of one key, 64 clients on 4 connections", Keys(Get, 64, 4)),
    Row::new("get-64-each", "range of one key, 64 clients on 64 connections", Keys(Get, 64, 64)),
    Row::new("read-txn-64", "read-only txn, 64 clients on 4 connections", Keys(ReadTxn, 64, 4)),
    Row::new("list-5000", "range of 5,000 keys, 4 clients", Keys(List, 4, 4)),
    Row::new(
        "watch-1000",
        "event to 1,000 watchers, one per stream, 100 streams per connection",
        Watch { connections: 10, streams: 100, watches: 1 },
    ),
    Row::new(
        "watch-1000-shared",
        "event to 1,000 watchers, 100 per stream, one stream per connection",
        Watch { connections: 10, streams: 1, watches: 100 },
    ),
];

impl Row {
    const fn new(name: &'static str, title: &'static str, work: Work) -> Row {
        Row { name, title, work }
    }

    /// Measures once, with a new cluster.
    ///
    /// # Errors
    /// The first error.
    pub(crate) async fn measure(
        &self,
        kind: Kind,
        programs: &Programs,
        directory: &Path,
        nodes: usize,
        time: Duration,
    ) -> Result<Measured, Failure> {
        let cluster = Cluster::start(kind, programs, directory, nodes).await?;
        let measured = match self.work {
            Keys(operation, clients, connections) => {
                keys::run(&cluster, operation, clients, connections, time).await
            }
            Watch { connections, streams, watches } => {
                watch::fan_out(&cluster, connections, streams, watches, time).await
            }
        }?;

        cluster.remove().await?;
        Ok(measured)
    }
}
