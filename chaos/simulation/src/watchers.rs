//! The watches of the simulated clients. A member serves them either by direct calls or through etcd's API without a
//! socket, and sends the updates over the simulated network.

use crate::network::{Address, CLIENTS, Network, RequestOptions, StreamSender, pipe};
use futures_util::{FutureExt, StreamExt, stream};
use pintle_chaos::clients::{Pace, Transport, Update, Updates, WatchOptions};
use pintle_chaos::keys::{ALL, QUIET, TOGETHER};
use pintle_chaos::observations::Watched;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::etcd_api;
use pintle_raftstore::node::Node;
use pintle_storage::Error;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use std::time::Duration;
use tokio::runtime::Handle;

pub(crate) use pintle_chaos::clients::Watcher;

/// Timeout for starting a watch.
const START_TIMEOUT: Duration = Duration::from_secs(5);

type Sender = StreamSender<Result<Update, Error>>;

/// The watches of a workload that begins after `revision`: the complete one, and two slow ones. With users, etcd's API
/// would reject them, because they are anonymous.
pub(crate) fn watches(revision: u64, has_users: bool) -> [(Watched, Pace); 3] {
    let transports: &[_] =
        if has_users { &[Transport::Storage] } else { &[Transport::Storage, Transport::Grpc] };
    let pace = |delay| Pace {
        transports,
        companions: &[ALL, TOGETHER, QUIET],
        progress_interval: 10..400,
        delay,
        disconnects: true,
    };
    [
        (Watched::new(ALL, revision).complete(), pace(0)),
        (Watched::new(ALL, revision).with_prev(), pace(300)),
        (Watched::new(TOGETHER, revision).with_prev(), pace(1500)),
    ]
}

/// Starts a watch on the member at `host`. The stream is empty if that can't be reached.
pub(crate) async fn watch(net: Network, host: Address, options: WatchOptions) -> Updates {
    let (sender, updates) = pipe(&net, host, CLIENTS, "watch", || Err(Error::LeaderLost));

    let request = RequestOptions { from: CLIENTS, to: host, time: START_TIMEOUT, kind: "watch" };
    let begun = net.call(request, move |node| {
        async move {
            Handle::current().spawn(serve(node, options, sender));
            Ok(())
        }
        .boxed()
    });
    if begun.await.is_ok() { updates } else { stream::empty().boxed() }
}

async fn serve(node: Node, options: WatchOptions, sender: Sender) {
    match options.transport {
        Transport::Storage => {
            let storage = Embedded::new(node);
            let updates = options.open(&storage).await;
            tokio::select! {
                biased;
                () = forward(updates, sender) => {}
                () = options.request_progress(&storage) => {}
            }
        }
        Transport::Grpc => {
            let api =
                etcd_api::Options { progress_interval: options.progress_interval, ..Default::default() };
            let mut client = WatchClient::new(etcd_api::routes(node.clone(), api));
            let Ok(responses) = client.watch(options.grpc_requests()).await else { return };

            // Same as for a client that sends `hasleader`.
            let leaderless = async move { node.leaderless().await };
            forward(Update::of_grpc(responses.into_inner()).take_until(leaderless).boxed(), sender).await;
        }
    }
}

/// Forwards updates until the watch ends or the client is gone.
async fn forward(mut updates: Updates, sender: Sender) {
    while let Some(update) = updates.next().await {
        let is_last = update.is_err();
        if !sender.send(update).await {
            return;
        }
        if is_last {
            break;
        }
    }
    sender.finish();
}
