//! One watch on one member, as a stream of updates: through [`Storage`], or with the messages of etcd's API.

use crate::observations::{WatchEvent, unsigned};
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt, future, stream};
use pintle_storage::{Error, KeyRange, Revision, Storage, WatchRequest, WatchUpdate};
use pintle_wire::etcdserverpb as wire;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use std::time::Duration;
use tokio::time::sleep;

/// ID of the recorded watch.
const RECORDED: i64 = 1;
/// ID of another watch on the same stream, which influences progress notifications.
const COMPANION: i64 = 2;

/// Updates of a watch. After its end, or after [`Error::LeaderLost`], the watch can be resumed.
pub type Updates = BoxStream<'static, Result<Update, Error>>;

/// Events, or a progress notification if there are none.
#[derive(Debug)]
pub struct Update {
    pub(super) events: Vec<WatchEvent>,
    /// Revision after which a client may resume.
    pub(super) through: u64,
}

/// How a watch reaches its member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// As the watches of an API server do.
    Storage,
    /// With the messages of etcd's API, as etcd's own clients do.
    Grpc,
}

/// Options of a watch.
#[derive(Clone, Debug)]
pub struct WatchOptions {
    /// How it reaches its member.
    pub transport: Transport,
    pub(super) range: KeyRange,
    pub(super) prev: bool,
    pub(super) from: u64,
    /// Range of the other watch on a gRPC stream.
    pub(super) companion: KeyRange,
    /// Interval of progress requests.
    pub progress_interval: Duration,
}

impl WatchOptions {
    /// Opens the watch on a storage. Run [`request_progress`](Self::request_progress) while the watch is open.
    pub async fn open(&self, storage: &dyn Storage) -> Updates {
        let request = WatchRequest::new(self.range.clone()).from(Revision::new(self.from));
        match storage.watch(if self.prev { request.with_prev() } else { request }).await {
            Ok(updates) => updates.map(|update| update.map(Update::of)).boxed(),
            Err(error) => stream::iter([Err(error)]).boxed(),
        }
    }

    /// Requests progress periodically, and never returns. A restarted watch resumes after the last notification.
    pub async fn request_progress(&self, storage: &dyn Storage) {
        loop {
            sleep(self.progress_interval).await;
            // Without a quorum there is no progress.
            let _ = storage.request_progress().await;
        }
    }

    /// The requests of a gRPC stream. It creates another watch first, requests progress while the recorded one is
    /// created, and periodically afterwards.
    pub fn grpc_requests(&self) -> impl Stream<Item = wire::WatchRequest> + Send + use<> {
        let create = |watch_id, range: &KeyRange, from: u64| {
            let (key, range_end) = range.to_etcd();
            RequestUnion::CreateRequest(wire::WatchCreateRequest {
                key,
                range_end,
                watch_id,
                start_revision: from.cast_signed(),
                prev_kv: self.prev,
                ..wire::WatchCreateRequest::default()
            })
        };
        let progress = || RequestUnion::ProgressRequest(wire::WatchProgressRequest {});
        let first =
            [create(COMPANION, &self.companion, 0), progress(), create(RECORDED, &self.range, self.from)];

        let interval = self.progress_interval;
        let later = stream::unfold((), move |()| async move {
            sleep(interval).await;
            Some((progress(), ()))
        });
        stream::iter(first).chain(later).map(|request| wire::WatchRequest { request_union: Some(request) })
    }
}

impl Update {
    /// The updates in the responses to [`WatchOptions::grpc_requests`].
    pub fn of_grpc(responses: tonic::Streaming<wire::WatchResponse>) -> Updates {
        // Progress notifications before the creation of the watch do not cover it.
        let mut is_created = false;

        let updates = responses.filter_map(move |response| {
            future::ready(match response {
                Err(_) => Some(Err(Error::LeaderLost)),
                Ok(response) if response.created => {
                    is_created |= response.watch_id == RECORDED;
                    None
                }
                Ok(response) if !is_created || response.watch_id == COMPANION => None,
                Ok(response) if response.canceled => Some(Err(match unsigned(response.compact_revision) {
                    0 => Error::LeaderLost,
                    oldest => Error::Compacted { revision: Revision::new(oldest) },
                })),
                Ok(response) => Some(Ok(Update {
                    events: response.events.iter().map(WatchEvent::of_wire).collect(),
                    through: response.header.map_or(0, |header| unsigned(header.revision)),
                })),
            })
        });
        updates.boxed()
    }

    fn of(update: WatchUpdate) -> Update {
        let events = match &update {
            WatchUpdate::Events(events) => events.iter().map(WatchEvent::of).collect(),
            WatchUpdate::Progress(_) => Vec::new(),
        };
        Update { events, through: update.revision().get() }
    }
}
