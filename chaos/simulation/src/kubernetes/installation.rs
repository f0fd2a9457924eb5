//! The objects that the first start of a server creates. A server writes them one by one, which through Raft
//! takes more CPU time than the rest of a seed. So it writes them to memory, and they are copied in batches.

use super::api_server::FIRST_ADDRESS;
use super::machine::Machine;
use super::settings::STORAGE_PREFIX;
use futures_util::FutureExt;
use pintle_apiserver::{ShutdownSignals, run_without_port};
use pintle_config::{Config, EndpointReconciler};
use pintle_storage::memory::Memory;
use pintle_storage::{KeyRange, KeyValue, Op, RangeRequest, Storage, Txn};
use pintle_telemetry::Exporter;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Number of objects in one transaction.
const BATCH: usize = 100;
/// Timeout of the start on storage in memory.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts a server on storage in memory, and returns what it has written when it is ready. No simulated time
/// passes for the others.
pub(super) fn initial_objects(config: &Config) -> io::Result<Vec<Op>> {
    let mut config = config.clone();
    config.controllers = None;
    config.membership.endpoint_reconciler = EndpointReconciler::None;

    let mut machine = Machine::new(FIRST_ADDRESS, 0);
    let mut installing = async { timeout(START_TIMEOUT, install(config)).await? }.boxed_local();
    loop {
        if let Some(objects) = machine.run(0, 0, &mut installing) {
            return objects;
        }
    }
}

async fn install(config: Config) -> io::Result<Vec<Op>> {
    let memory = Arc::new(Memory::new());
    let is_ready = CancellationToken::new();
    let serve = |_, _| pending::<()>().boxed_local();
    let ready = Box::new(|_: SocketAddr| is_ready.cancel());
    let stopping = ShutdownSignals::default();

    let serving = run_without_port(config, memory.clone(), Exporter::new([]), &serve, ready, stopping);
    if let Some(ended) = is_ready.run_until_cancelled(serving).await {
        ended.map_err(|error| io::Error::other(error.to_string()))?;
    }

    let all = RangeRequest::new(KeyRange::prefix(STORAGE_PREFIX));
    let stored = memory.range(all).await.map_err(io::Error::other)?;
    let put = |kv: &KeyValue| match kv.bytes() {
        Ok(value) => Ok(Op::put(kv.key.clone(), value.clone())),
        Err(reason) => Err(io::Error::other(reason.to_owned())),
    };
    stored.kvs.iter().filter(|kv| !is_of_the_server(kv)).map(put).collect()
}

/// Whether the key only says that this server exists.
fn is_of_the_server(kv: &KeyValue) -> bool {
    kv.lease.is_some() || kv.key.starts_with(format!("{STORAGE_PREFIX}leases/").as_bytes())
}

/// Writes the objects. It waits for the first leader of storage.
pub(super) async fn copy(objects: Vec<Op>, storage: impl Storage) {
    for batch in objects.chunks(BATCH) {
        let txn = batch.iter().cloned().fold(Txn::new(), Txn::then);
        while let Err(error) = storage.txn(txn.clone()).await {
            tracing::info!(%error, "initial objects not written; retrying");
            sleep(Duration::from_millis(100)).await;
        }
    }
}
