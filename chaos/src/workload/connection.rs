//! How a client of the library reaches real members.

use super::Outages;
use super::throttle::Throttle;
use crate::cluster::Cluster;
use crate::failure::Failure;
use futures_util::{FutureExt, StreamExt, stream};
use pintle_chaos::clients::{Members, Method, Transport, Update, Updates, WatchOptions};
use pintle_chaos::observations::ProcessId;
use pintle_chaos::random::Random;
use pintle_storage::etcd::Etcd;
use pintle_storage::{Error, Reason, Storage, StorageFuture};
use pintle_wire::etcdserverpb::kv_client::KvClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::{TxnRequest, TxnResponse};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::transport::Channel;

/// The connections of one client. The storage client chooses among its members itself.
pub(super) struct Connection {
    storage: Arc<Etcd>,
    /// The only member of the storage client, with its incarnation; `None` if it uses all.
    pinned: Option<(usize, Arc<AtomicU64>)>,
    /// For nested transactions.
    channel: Channel,
    /// For watches with [`Transport::Grpc`].
    throttle: Throttle,
    /// Origin of the clock.
    started: Instant,
    outages: Arc<Outages>,
}

impl Connection {
    /// Requests without the storage client go to the member `index`. If it `is_pinned`, all requests do.
    pub(super) fn new(
        cluster: &Cluster,
        index: usize,
        is_pinned: bool,
        started: Instant,
        outages: &Arc<Outages>,
    ) -> Result<Connection, Failure> {
        let member = &cluster.members[index];
        Ok(Connection {
            storage: if is_pinned { cluster.client_of(index)? } else { cluster.client()? },
            pinned: is_pinned.then(|| (index, Arc::clone(&member.process.incarnation))),
            channel: cluster.admin().channel(index)?,
            throttle: Throttle::new(member.client_address(), &cluster.environment.certificates),
            started,
            outages: Arc::clone(outages),
        })
    }
}

impl Members for Connection {
    type Target = ();

    const LEASE_THOUSANDTHS: u64 = 1000;

    fn now(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }

    fn choose(&self, _: &mut Random) {}

    fn process(&self, (): ()) -> Option<ProcessId> {
        let (member, incarnation) = self.pinned.as_ref()?;
        Some(ProcessId { member: *member, incarnation: incarnation.load(Ordering::SeqCst) })
    }

    fn request<T: Send + 'static>(
        &self,
        (): (),
        _: Method,
        request: impl FnOnce(&dyn Storage) -> StorageFuture<'_, T> + Send + 'static,
    ) -> StorageFuture<'_, T> {
        let response = request(&*self.storage);
        Box::pin(async {
            response.await.map_err(|error| if is_full(&error) { Error::NoSpace } else { error })
        })
    }

    fn nested_txn(&self, (): (), txn: TxnRequest) -> StorageFuture<'_, TxnResponse> {
        let mut client = KvClient::new(self.channel.clone());
        Box::pin(async move {
            match client.txn(txn).await {
                Ok(response) => Ok(response.into_inner()),
                Err(status) => Err(Error::Unknown(Reason::Unavailable(status.message().into()))),
            }
        })
    }

    fn watch(&self, options: WatchOptions, _: &mut Random) -> Updates {
        match options.transport {
            Transport::Storage => watch_storage(Arc::clone(&self.storage), options).flatten_stream().boxed(),
            Transport::Grpc => watch_slowly(self.throttle.clone(), options).flatten_stream().boxed(),
        }
    }

    fn on_write(&self, sent: u64) {
        self.outages.written(self.started + Duration::from_micros(sent));
    }

    fn on_read(&self) {
        self.outages.read();
    }
}

async fn watch_storage(storage: Arc<Etcd>, options: WatchOptions) -> Updates {
    let updates = options.open(&*storage).await;
    updates.take_until(async move { options.request_progress(&*storage).await }).boxed()
}

/// The stream is empty if the member can't be reached.
async fn watch_slowly(throttle: Throttle, options: WatchOptions) -> Updates {
    let Ok((channel, proxy)) = throttle.connect().await else { return stream::empty().boxed() };
    let Ok(responses) = WatchClient::new(channel).watch(options.grpc_requests()).await else {
        return stream::empty().boxed();
    };

    // The stream owns the proxy, and ends with it.
    Update::of_grpc(responses.into_inner()).take_until(proxy.join_all()).boxed()
}

/// Whether the error is NOSPACE. With etcd, the write may have been applied nevertheless; `pintle storage` guarantees
/// that it was not.
pub(crate) fn is_full(error: &Error) -> bool {
    // For a write, the storage client reports it as `Error::Unknown`, with only etcd's text.
    error.to_string() == Error::NoSpace.to_string()
}
