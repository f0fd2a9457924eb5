//! How the clients of `pintle_chaos` reach the simulated members, and what they do there.

use crate::host::MEMBERS;
use crate::network::{Address, CLIENTS, Network, RequestOptions};
use crate::random::Random;
use crate::simulation::{HOSTS, SECOND};
use crate::watchers;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use pintle_chaos::clients::{Members, Method, Operation, Updates, WatchOptions};
use pintle_chaos::keys::KeySpace;
use pintle_chaos::observations::ProcessId;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::node::{Node, NodeError};
use pintle_raftstore::raft::PeerError;
use pintle_storage::{Error, Reason, Storage, StorageFuture};
use pintle_wire::etcdserverpb::{TxnRequest, TxnResponse};
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::interval;

pub(crate) use pintle_chaos::records::Records;

/// Simulated client.
pub(crate) type Client = pintle_chaos::clients::Client<Network>;

/// The limits of simulated members are so small that their values need no padding to reach them.
pub(crate) const KEYS: KeySpace = KeySpace { keys: 6, has_padding: false };
/// Operations of a client, with their relative frequencies.
pub(crate) const OPERATIONS: [(Operation, u64); 6] = [
    (Operation::SingleKey, 68),
    (Operation::Read, 12),
    (Operation::Together, 10),
    (Operation::Compact, 3),
    (Operation::Nested, 1),
    (Operation::Lease, 6),
];

/// Timeout of client requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(9);
/// Time without an acknowledged write after which all members are probed, and interval of probes.
const PROBED_EVERY: u64 = SECOND / 2;

impl Members for Network {
    type Target = Address;

    const LEASE_THOUSANDTHS: u64 = 850;

    fn now(&self) -> u64 {
        Network::now(self)
    }

    /// Random address, mostly of an initial member.
    fn choose(&self, random: &mut Random) -> Address {
        let hosts = if random.one_in(5) { HOSTS } else { MEMBERS };
        random.index(hosts)
    }

    /// Each process has a runtime of its own. Its ID differs from run to run, so it must stay out of the trace.
    fn process(&self, host: Address) -> Option<ProcessId> {
        let incarnation = BuildHasherDefault::<DefaultHasher>::new().hash_one(self.up(host)?.runtime.id());
        Some(ProcessId { member: host, incarnation })
    }

    fn request<T: Send + 'static>(
        &self,
        host: Address,
        method: Method,
        request: impl FnOnce(&dyn Storage) -> StorageFuture<'_, T> + Send + 'static,
    ) -> StorageFuture<'_, T> {
        let work = move |node| -> StorageFuture<'static, T> {
            Box::pin(async move {
                let storage = Embedded::new(node);
                request(&storage).await
            })
        };
        Box::pin(call(self, host, method, work))
    }

    fn nested_txn(&self, host: Address, txn: TxnRequest) -> StorageFuture<'_, TxnResponse> {
        let work = move |node: Node| -> StorageFuture<'static, TxnResponse> {
            Box::pin(async move {
                node.txn(txn).await.map_err(|error| match error {
                    NodeError::Storage(error) => error,
                    error => Error::NotApplied(Reason::Unavailable(error.to_string().into())),
                })
            })
        };
        Box::pin(call(self, host, Method::NestedTxn, work))
    }

    fn watch(&self, options: WatchOptions, random: &mut Random) -> Updates {
        watchers::watch(self.clone(), random.index(HOSTS), options).flatten_stream().boxed()
    }

    fn note(&self, what: fmt::Arguments<'_>) {
        Network::note(self, what);
    }
}

/// Sends a request to the member at `host` over the simulated network.
async fn call<T: Send + 'static>(
    net: &Network,
    host: Address,
    method: Method,
    work: impl FnOnce(Node) -> StorageFuture<'static, T> + Send + 'static,
) -> Result<T, Error> {
    let options = RequestOptions { from: CLIENTS, to: host, time: REQUEST_TIMEOUT, kind: method.name() };

    match net.call(options, move |node| work(node).map(Ok).boxed()).await {
        // etcd returns this text only where nothing was written, and its clients rely on that.
        Ok(Err(Error::Unknown(Reason::LeaderChanged))) => Err(Error::NotApplied(Reason::LeaderChanged)),
        Ok(outcome) => outcome,
        Err(PeerError::Unreachable(_) | PeerError::Rejected(_)) => {
            Err(Error::NotApplied(Reason::Unavailable("node not reachable".into())))
        }
        Err(_) if method.is_read() => Err(Error::NotApplied(Reason::TimedOutByConnectionLoss)),
        Err(_) => Err(Error::Unknown(Reason::TimedOutByConnectionLoss)),
    }
}

/// Sends a write to every member while there is no progress, without waiting for earlier ones. The other clients
/// can't show whether the cluster makes progress: all of them may be waiting for a member that does not respond.
pub(crate) async fn probe(client: Client) {
    let Client { members: net, records, .. } = &client;
    let mut ticks = interval(Duration::from_micros(PROBED_EVERY));
    let mut probes = FuturesUnordered::new();

    while !records.is_stopped() {
        tokio::select! {
            biased;
            // The client records the outcome.
            Some(_) = probes.next() => continue,
            _ = ticks.tick() => {}
        }

        if records.last_write.load(Ordering::Relaxed) + PROBED_EVERY < net.now() {
            for host in (0..HOSTS).filter(|host| net.up(*host).is_some()) {
                probes.push(client.probe(host));
            }
        }
    }
}
