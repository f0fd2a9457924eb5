//! Watches that are restarted on random members whenever they end. They also end at random, as if the client had
//! disconnected, and resume after the last revision that they have received.
//!
//! A member serves them either by direct calls or through the etcd API without a socket. Both request progress
//! periodically.

use crate::clients::Records;
use crate::network::{Address, CLIENTS, Network, RequestOptions, StreamSender, pipe};
use crate::observations::{WatchEvent, Watched};
use crate::random::Random;
use crate::simulation::HOSTS;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use pintle_raftstore::embedded::Embedded;
use pintle_raftstore::etcd_api;
use pintle_raftstore::node::Node;
use pintle_storage::{Error, KeyRange, Revision, Storage, WatchRequest, WatchUpdate};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::sleep;

/// Timeout for starting a watch.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// One out of this many progress notifications makes the client disconnect.
const DISCONNECT_RARITY: u64 = 12;
/// ID of the recorded watch.
const RECORDED: i64 = 1;
/// ID of another watch on the same stream, which influences progress notifications.
const COMPANION: i64 = 2;

/// Simulated watch client.
pub(crate) struct Watcher {
    pub(crate) net: Network,
    pub(crate) random: Random,
    pub(crate) records: Arc<Records>,
    pub(crate) watched: Arc<Mutex<Watched>>,
    /// Maximum processing time of a message, in milliseconds; 0 for the complete watch.
    pub(crate) slow: u64,
    /// Whether authentication gets enabled. The etcd API then rejects this client, which is anonymous.
    pub(crate) has_users: bool,
}

type Updates = BoxStream<'static, Result<Update, End>>;

impl Watcher {
    /// Watches from this revision until the end of the run.
    pub(crate) async fn work(mut self, mut next: Revision) {
        loop {
            let host = self.random.index(HOSTS);
            if let Some(updates) = self.begin(host, next).await {
                self.watched.lock().begin(next);
                if let Some(compacted) = self.record_events(updates, &mut next).await {
                    self.net.note(format_args!("a watch is restarted at the compact revision {compacted}"));
                    next = Revision::new(compacted);
                }
            }
            tokio::time::sleep(Duration::from_millis(20 + self.random.below(50))).await;
        }
    }

    async fn begin(&mut self, host: Address, from: Revision) -> Option<Updates> {
        let (sender, updates) = pipe(&self.net, host, CLIENTS, "watch", || Err(End::Lost));
        let (range, prev) = {
            let watched = self.watched.lock();
            (watched.range.clone(), watched.prev)
        };
        let over_etcd_api = self.random.one_in(2) && !self.has_users;
        let progress_interval = Duration::from_millis(self.random.within(10, 400));
        let watch_options = WatchOptions { range, prev, from, over_etcd_api, progress_interval };

        let options = RequestOptions { from: CLIENTS, to: host, time: START_TIMEOUT, kind: "watch" };
        let begun = self.net.call(options, move |node| {
            async move {
                Handle::current().spawn(serve(node, watch_options, sender));
                Ok(())
            }
            .boxed()
        });
        begun.await.ok()?;
        Some(updates)
    }

    /// Records events until the watch ends. Returns the compact revision if it was canceled by compaction.
    async fn record_events(&mut self, mut updates: Updates, next: &mut Revision) -> Option<u64> {
        while let Some(update) = updates.next().await {
            let update = match update {
                Ok(update) => update,
                Err(End::Compacted(revision)) => return Some(revision),
                Err(End::Lost) => return None,
            };

            let is_progress = update.events.is_empty();
            *next = Revision::new(update.through).next().max(*next);
            self.note(update);

            if self.slow == 0 {
                self.records.watched.store(next.get() - 1, Ordering::Relaxed);
            } else {
                tokio::time::sleep(Duration::from_millis(self.random.below(self.slow))).await;
            }
            if is_progress && self.random.one_in(DISCONNECT_RARITY) {
                return None;
            }
        }
        None
    }

    fn note(&self, update: Update) {
        let now = self.net.now();
        let mut watched = self.watched.lock();
        watched.events.extend(update.events.into_iter().map(|event| (now, event)));
        watched.reach(update.through);
        self.net.note(format_args!("a watch has received all events up to {}", update.through));
    }
}

/// Options of a watch.
#[derive(Clone, Debug)]
struct WatchOptions {
    range: KeyRange,
    prev: bool,
    from: Revision,
    /// Whether to use the etcd API.
    over_etcd_api: bool,
    /// Interval of progress requests.
    progress_interval: Duration,
}

/// Events, or a progress notification if there are none.
struct Update {
    events: Vec<WatchEvent>,
    /// Revision after which a client may resume.
    through: u64,
}

/// Reason why a watch ended.
enum End {
    /// Canceled because of a compaction up to this revision.
    Compacted(u64),
    /// The watch can be restarted.
    Lost,
}

/// Forwards events until the watch ends or the client is gone.
async fn serve(node: Node, watch_options: WatchOptions, sender: StreamSender<Result<Update, End>>) {
    if watch_options.over_etcd_api {
        over_etcd_api(node, watch_options, sender).await;
    } else {
        embedded(node, watch_options, sender).await;
    }
}

async fn embedded(node: Node, watch_options: WatchOptions, sender: StreamSender<Result<Update, End>>) {
    let storage = Embedded::new(node);
    let request = WatchRequest::new(watch_options.range).from(watch_options.from);
    let request = if watch_options.prev { request.with_prev() } else { request };
    let mut updates = match storage.watch(request).await {
        Ok(updates) => updates,
        Err(error) => {
            sender.send(Err(end(&error))).await;
            return;
        }
    };

    let forward = async {
        while let Some(update) = updates.next().await {
            let update = update.map_err(|error| end(&error)).map(|update| Update {
                through: update.revision().get(),
                events: match update {
                    WatchUpdate::Events(events) => events.iter().map(WatchEvent::of).collect(),
                    WatchUpdate::Progress(_) => Vec::new(),
                },
            });
            if !sender.send(update).await {
                return;
            }
        }
        sender.finish();
    };

    let request_progress = async {
        loop {
            sleep(watch_options.progress_interval).await;
            // Without a quorum there is no progress.
            let _ = storage.request_progress().await;
        }
    };

    tokio::select! {
        biased;
        () = forward => {}
        () = request_progress => {}
    }
}

fn end(error: &Error) -> End {
    match error {
        Error::Compacted { revision } => End::Compacted(revision.get()),
        _ => End::Lost,
    }
}

async fn over_etcd_api(node: Node, watch_options: WatchOptions, sender: StreamSender<Result<Update, End>>) {
    let options =
        etcd_api::Options { progress_interval: watch_options.progress_interval, ..Default::default() };
    let mut client = WatchClient::new(etcd_api::routes(node.clone(), options));
    let Ok(responses) = client.watch(requests(&watch_options)).await else {
        sender.send(Err(End::Lost)).await;
        return;
    };
    let mut responses = responses.into_inner();

    // Progress notifications before the creation of the watch do not cover it.
    let mut is_created = false;
    loop {
        let response = tokio::select! {
            biased;
            response = responses.next() => response,
            // Same as for a client that sends `hasleader`.
            () = node.leaderless() => None,
        };
        let update = match response {
            None | Some(Err(_)) => Err(End::Lost),
            Some(Ok(response)) if response.created => {
                is_created |= response.watch_id == RECORDED;
                continue;
            }
            Some(Ok(response)) if !is_created || response.watch_id == COMPANION => continue,
            Some(Ok(response)) if response.canceled => Err(match response.compact_revision {
                0 => End::Lost,
                revision => End::Compacted(number(revision)),
            }),
            Some(Ok(response)) => Ok(Update {
                events: response.events.iter().map(WatchEvent::of_wire).collect(),
                through: response.header.map_or(0, |header| number(header.revision)),
            }),
        };

        let is_over = update.is_err();
        if !sender.send(update).await || is_over {
            return;
        }
    }
}

/// Requests progress before the watch is created, and periodically afterwards.
fn requests(
    watch_options: &WatchOptions,
) -> impl futures_util::Stream<Item = wire::WatchRequest> + Send + 'static {
    let create = |watch_id, from: u64| {
        let (key, range_end) = watch_options.range.to_etcd();
        RequestUnion::CreateRequest(wire::WatchCreateRequest {
            key,
            range_end,
            watch_id,
            start_revision: i64::try_from(from).unwrap_or(i64::MAX),
            prev_kv: watch_options.prev,
            ..wire::WatchCreateRequest::default()
        })
    };
    let progress = || RequestUnion::ProgressRequest(wire::WatchProgressRequest {});
    let first = [create(COMPANION, 0), progress(), create(RECORDED, watch_options.from.get())];

    let progress_interval = watch_options.progress_interval;
    let later = stream::unfold((), move |()| async move {
        sleep(progress_interval).await;
        Some((progress(), ()))
    });
    stream::iter(first).chain(later).map(|request| wire::WatchRequest { request_union: Some(request) })
}

fn number(revision: i64) -> u64 {
    u64::try_from(revision).unwrap_or_default()
}
