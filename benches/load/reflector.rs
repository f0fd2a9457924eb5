//! A watch that goes on as that of an informer does. When it ends, it resumes from its last event or bookmark, on the next
//! server if its own is gone. After an error event, such as 410, it lists again. It backs off after each failure.
//!
//! Upstream: cache.Reflector.watch

use crate::client::{Client, collect};
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::{Event, Frames};
use crate::metadata;
use http::StatusCode;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_meta::Object;
use pintle_soak::Call;
use rand::random_range;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The shortest timeout of an informer's watch.
pub(crate) const INFORMER_SECONDS: u64 = 5 * 60;
/// The pause after a failure doubles between these bounds, and jitter adds up to as much again.
const BACKOFF_MIN: Duration = Duration::from_millis(800);
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Time without a failure after which the pause is the shortest again.
const BACKOFF_RESET: Duration = Duration::from_secs(120);
/// A watch that ends sooner without an event has failed. A server that ends each one at once must not be flooded.
const VERY_SHORT: Duration = Duration::from_secs(1);

pub(crate) struct Reflector {
    pub(crate) client: Client,
    /// With selectors.
    pub(crate) path: String,
    pub(crate) encoding: Encoding,
    /// The resourceVersion from which the next watch starts.
    pub(crate) version: String,
    /// Each watch asks for a random timeout between this and twice as much.
    pub(crate) timeout_seconds: u64,
}

/// The receiver of what a [`Reflector`] reads.
pub(crate) trait Subscriber {
    /// An event with an object, as the server has encoded it.
    fn changed(&mut self, event: &[u8], version: &str, arrived: Instant);

    /// A whole list, whose items stand in for the events that were missed.
    fn listed(&mut self, list: &[u8], version: &str);

    /// The watch has ended, after which it is closed until [`resumed`](Self::resumed).
    fn ended(&mut self, end: End<'_>);

    /// A list or a watch was not served, and will be tried again.
    fn failed(&mut self, failure: Failure);

    fn resumed(&mut self, closed_for: Duration);
}

/// Why a watch has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum End<'a> {
    /// As it had asked for.
    Timeout,
    /// The server has ended it before that, as it does with a watcher that is too slow.
    Early,
    /// With the address of the server.
    LostConnection(&'a str),
    /// With 410: the server no longer has the next event.
    Expired,
    ErrorEvent,
}

/// The response to one request of a watch.
pub(crate) struct Stream {
    body: Incoming,
    opened: Instant,
    timeout: Duration,
}

/// What a reflector does after a watch has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    Resume,
    BackOff,
    BackOffAndList,
}

impl Reflector {
    pub(crate) fn random_timeout(&self) -> u64 {
        random_range(self.timeout_seconds..2 * self.timeout_seconds)
    }

    /// Opens a watch with this timeout.
    pub(crate) async fn open(&mut self, seconds: u64) -> Result<Stream, Failure> {
        let version = &self.version;
        let call = self.call(&format!(
            "watch=true&allowWatchBookmarks=true&resourceVersion={version}&timeoutSeconds={seconds}"
        ));

        let opened = Instant::now();
        let body = self.client.open_despite_throttling(&call).await?;
        Ok(Stream { body, opened, timeout: Duration::from_secs(seconds) })
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(mut self, mut stream: Stream, mut subscriber: impl Subscriber) {
        let mut backoff = BACKOFF_MIN;
        let mut last_failure = Instant::now();

        loop {
            let mut next = self.read(stream, &mut subscriber).await;
            let ended = Instant::now();
            if ended > last_failure + BACKOFF_RESET {
                backoff = BACKOFF_MIN;
            }

            stream = loop {
                if next != Next::Resume {
                    last_failure = Instant::now();
                    sleep(backoff.mul_f64(random_range(1.0..2.0))).await;
                    backoff = BACKOFF_MAX.min(2 * backoff);
                }
                // The future of a request is large, and would otherwise be part of each watch all the time.
                match Box::pin(self.resume(&mut next, &mut subscriber)).await {
                    Ok(stream) => break stream,
                    Err(failure) => subscriber.failed(failure),
                }
            };
            subscriber.resumed(ended.elapsed());
        }
    }

    /// Sets `next` to what has to follow if it fails.
    async fn resume(&mut self, next: &mut Next, subscriber: &mut impl Subscriber) -> Result<Stream, Failure> {
        if *next == Next::BackOffAndList {
            self.list(subscriber).await?;
        }

        let opened = self.open(self.random_timeout()).await;
        *next = match &opened {
            Err(Failure::Rejected { status: StatusCode::GONE, .. }) => Next::BackOffAndList,
            _ => Next::BackOff,
        };
        opened
    }

    /// The list is the most recent one, so it is never older than an event that has arrived.
    async fn list(&mut self, subscriber: &mut impl Subscriber) -> Result<(), Failure> {
        let call = self.call("resourceVersion=");
        let list = collect(self.client.open_despite_throttling(&call).await?).await?;

        self.version = match self.encoding {
            Encoding::Json => self.encoding.decode(&list)?.resource_version().to_owned(),
            Encoding::Protobuf => metadata::version_of_list(&list)?.to_owned(),
        };
        subscriber.listed(&list, &self.version);
        Ok(())
    }

    /// Reads until the watch ends. A connection that has gone silent fails its pings, and so ends it too.
    async fn read(&mut self, mut stream: Stream, subscriber: &mut impl Subscriber) -> Next {
        let mut frames = Frames::new(self.encoding);
        let mut has_events = false;

        let end = loop {
            let data = match stream.body.frame().await {
                Some(Ok(frame)) => frame.into_data().unwrap_or_default(),
                Some(Err(error)) if is_reset(&error) => break End::Early,
                Some(Err(_)) => {
                    // A server that has failed its pings would not refuse a new connection, but let it hang.
                    self.client.leave_server();
                    break End::LostConnection(self.client.server());
                }
                None if stream.opened.elapsed() < stream.timeout => break End::Early,
                None => break End::Timeout,
            };

            let arrived = Instant::now();
            let mut error = None;
            frames.push(&data, |bytes| match Event::parse(self.encoding, bytes) {
                Event::Change { version } => {
                    has_events = true;
                    version.clone_into(&mut self.version);
                    subscriber.changed(bytes, version, arrived);
                }
                Event::Bookmark { version } => version.clone_into(&mut self.version),
                Event::Expired => error = Some(End::Expired),
                Event::Error => error = Some(End::ErrorEvent),
            });
            if let Some(error) = error {
                break error;
            }
        };

        subscriber.ended(end);
        match end {
            End::Expired | End::ErrorEvent => Next::BackOffAndList,
            _ if !has_events && stream.opened.elapsed() < VERY_SHORT => Next::BackOff,
            _ => Next::Resume,
        }
    }

    fn call(&self, query: &str) -> Call {
        let separator = if self.path.contains('?') { '&' } else { '?' };
        self.encoding.get(format!("{}{separator}{query}", self.path))
    }
}

/// Whether the server has ended only this stream, and not its connection.
fn is_reset(error: &hyper::Error) -> bool {
    let source = std::error::Error::source(error).and_then(|source| source.downcast_ref::<h2::Error>());
    source.is_some_and(h2::Error::is_reset)
}
