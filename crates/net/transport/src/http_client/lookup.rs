//! Name resolution. The system's resolver blocks a thread, also after its caller has given up. While a name
//! server is silent, lookups must leave threads for the audit log and for storage.
//!
//! Upstream: net.Resolver.lookupIPAddr

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;

/// A quarter of tokio's threads for blocking work.
static THREADS: Semaphore = Semaphore::const_new(128);
/// Lookups by host and port. Those without a sender have ended.
static RUNNING: Mutex<BTreeMap<(String, u16), Lookup>> = Mutex::new(BTreeMap::new());

/// Result of a lookup, once it has one.
type Lookup = watch::Receiver<Option<Result<Vec<SocketAddr>, Arc<io::Error>>>>;

/// The addresses of a host. Concurrent calls share one lookup.
///
/// # Errors
/// Those of the system's resolver.
pub async fn lookup_host(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }

    let target = (host.to_owned(), port);
    let mut lookup = join_or_start(target.clone(), move || Ok(target.to_socket_addrs()?.collect())).await;
    let result = lookup.wait_for(Option::is_some).await.map_err(io::Error::other)?.clone();
    result.expect("the lookup has a result").map_err(io::Error::other)
}

async fn join_or_start(
    target: (String, u16),
    resolve: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> Lookup {
    let permit = THREADS.acquire().await.expect("the semaphore is never closed");

    let mut running = RUNNING.lock();
    running.retain(|_, lookup| lookup.has_changed().is_ok());
    if let Some(lookup) = running.get(&target) {
        return lookup.clone();
    }

    let (sender, lookup) = watch::channel(None);
    running.insert(target, lookup.clone());
    drop(spawn_blocking(move || {
        sender.send_replace(Some(resolve().map_err(Arc::new)));
        drop(permit);
    }));
    lookup
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;

    #[tokio::test]
    async fn hanging_lookup_takes_one_thread_and_is_not_cached() {
        let target = || ("silent.test".to_owned(), 443);
        let (answer, answered) = sync_channel(1);
        let mut first = join_or_start(target(), move || answered.recv().unwrap()).await;

        for _ in 0..1000 {
            assert!(join_or_start(target(), || Ok(Vec::new())).await.same_channel(&first));
        }
        assert!(!lookup_host("localhost", 443).await.unwrap().is_empty());

        answer.send(Ok(Vec::new())).unwrap();
        while first.changed().await.is_ok() {}
        assert!(!join_or_start(target(), || Ok(Vec::new())).await.same_channel(&first));
    }
}
