//! Name resolution. The system's resolver blocks a thread, also after its caller has given up. While a name
//! server is silent, lookups must leave threads for the audit log and for storage.
//!
//! Upstream: net.Resolver.lookupIPAddr

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// A quarter of tokio's threads for blocking work.
static THREADS: Semaphore = Semaphore::const_new(128);
/// Lookups by host and port.
static LOOKUPS: Mutex<BTreeMap<Target, Lookup>> = Mutex::new(BTreeMap::new());
/// Addresses are reused for this many times as long as their lookup took. So a fast name server is asked for each attempt,
/// and one that needs 5 s still serves attempts that give up after 2 s.
const REUSE_FACTOR: u32 = 5;
const REUSE_MAX: Duration = Duration::from_secs(30);

type Target = (String, u16);
/// Has the answer once the lookup has ended.
type Lookup = watch::Receiver<Option<Answer>>;

#[derive(Clone)]
struct Answer {
    addresses: Result<Vec<SocketAddr>, Arc<io::Error>>,
    reused_until: Instant,
}

/// The addresses of a host; at least one. Concurrent calls share one lookup.
///
/// # Errors
/// If the system's resolver has failed. The text is that of Go.
pub async fn lookup_host(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }

    let target = (host.to_owned(), port);
    let lookup = join_or_start(target.clone(), move || Ok(target.to_socket_addrs()?.collect())).await;
    match addresses_of(lookup).await {
        Ok(addresses) if !addresses.is_empty() => Ok(addresses),
        outcome => {
            tracing::debug!(host, ?outcome, "name resolution failed");
            Err(io::Error::other(format!("dial tcp: lookup {host}: no such host")))
        }
    }
}

async fn addresses_of(mut lookup: Lookup) -> io::Result<Vec<SocketAddr>> {
    let answer = lookup.wait_for(Option::is_some).await.map_err(io::Error::other)?.clone();
    answer.expect("the lookup has an answer").addresses.map_err(io::Error::other)
}

async fn join_or_start(
    target: Target,
    resolve: impl FnOnce() -> io::Result<Vec<SocketAddr>> + Send + 'static,
) -> Lookup {
    let permit = THREADS.acquire().await.expect("the semaphore is never closed");

    let mut lookups = LOOKUPS.lock();
    lookups.retain(|_, lookup| is_useful(lookup));
    if let Some(lookup) = lookups.get(&target) {
        return lookup.clone();
    }

    let (sender, lookup) = watch::channel(None);
    lookups.insert(target, lookup.clone());
    let begun = Instant::now();
    drop(spawn_blocking(move || {
        let addresses = resolve().map_err(Arc::new);
        let reused_until = Instant::now() + REUSE_MAX.min(REUSE_FACTOR * begun.elapsed());
        sender.send_replace(Some(Answer { addresses, reused_until }));
        drop(permit);
    }));
    lookup
}

fn is_useful(lookup: &Lookup) -> bool {
    let is_running = lookup.has_changed().is_ok();
    match &*lookup.borrow() {
        None => is_running,
        Some(answer) => answer.addresses.is_ok() && Instant::now() < answer.reused_until,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::sync_channel;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn hanging_lookup_takes_one_thread_and_only_its_answer_is_reused() {
        let target = || ("silent.test".to_owned(), 443);
        let (answer, answered) = sync_channel(1);
        let first = join_or_start(target(), move || answered.recv().unwrap()).await;

        for _ in 0..1000 {
            assert!(join_or_start(target(), || Ok(Vec::new())).await.same_channel(&first));
        }
        assert!(!lookup_host("localhost", 443).await.unwrap().is_empty());

        advance(Duration::from_secs(5)).await;
        answer.send(Ok(Vec::new())).unwrap();
        addresses_of(first.clone()).await.unwrap();
        assert!(join_or_start(target(), || Ok(Vec::new())).await.same_channel(&first));

        advance(REUSE_MAX).await;
        let fast = join_or_start(target(), || Ok(Vec::new())).await;
        addresses_of(fast.clone()).await.unwrap();
        assert!(!fast.same_channel(&first));
        assert!(!join_or_start(target(), || Ok(Vec::new())).await.same_channel(&fast));
    }
}
