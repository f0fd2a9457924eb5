//! Watchers that read slowly or not at all. They never resume, so that the end of the run shows what the server did with them.

use super::Fanout;
use super::position::Position;
use super::watcher::Shared;
use crate::client::{Client, request_timeout};
use crate::encoding::Encoding;
use crate::failure::Failure;
use crate::frames::{Event, Frames, Stamp};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use pintle_transport::ApiEndpoint;
use serde::Serialize;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The stuck or the slow watchers of a run.
pub(super) struct Laggards {
    tasks: JoinSet<Fate>,
    /// While it exists, they lag.
    hold: watch::Sender<()>,
}

/// What became of one watcher, once it read as fast as it could.
#[derive(Clone, Copy, Debug)]
enum Fate {
    CaughtUp,
    Dropped,
    Starved,
}

/// Numbers of watchers.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Fates {
    /// They got all events in the end.
    caught_up: usize,
    /// The server has ended their watches, so they would have to resume.
    dropped: usize,
    /// Their watches are open, but lack events.
    starved: usize,
}

struct Laggard {
    body: Incoming,
    frames: Frames,
    encoding: Encoding,
    position: Position,
    shared: Arc<Shared>,
}

/// The end of a watch.
struct Dropped;

impl Laggards {
    /// `watch` is the path of a watch of all objects. Without a speed in bytes per second, they read nothing.
    pub(super) async fn open(
        count: usize,
        speed: Option<u64>,
        watch: &str,
        args: &Fanout,
        endpoints: &[ApiEndpoint],
        shared: &Arc<Shared>,
    ) -> Result<Laggards, Failure> {
        let mut tasks = JoinSet::new();
        let hold = watch::Sender::new(());
        for number in 0..count {
            let mut client = Client::narrow(endpoints, number).await?;
            let laggard = Laggard {
                body: client.open_despite_throttling(&args.encoding.get(watch)).await?,
                frames: Frames::new(args.encoding),
                encoding: args.encoding,
                position: Position::new(0..args.objects),
                shared: Arc::clone(shared),
            };
            tasks.spawn(laggard.run(client, speed, hold.subscribe()));
        }
        Ok(Laggards { tasks, hold })
    }

    /// Call it after the last write. `None` if there are no such watchers.
    pub(super) async fn release(self) -> Option<Fates> {
        drop(self.hold);
        let all = self.tasks.join_all().await;

        let mut fates = Fates::default();
        for fate in &all {
            match fate {
                Fate::CaughtUp => fates.caught_up += 1,
                Fate::Dropped => fates.dropped += 1,
                Fate::Starved => fates.starved += 1,
            }
        }
        (!all.is_empty()).then_some(fates)
    }
}

impl Laggard {
    async fn run(mut self, _connection: Client, speed: Option<u64>, mut hold: watch::Receiver<()>) -> Fate {
        tokio::select! {
            Dropped = self.lag(speed) => return Fate::Dropped,
            _released = hold.changed() => {}
        }

        while !self.position.is_up_to_date(&self.shared.ledger) {
            match timeout(request_timeout(), self.read()).await {
                Ok(Ok(_bytes)) => {}
                Ok(Err(Dropped)) => return Fate::Dropped,
                Err(_late) => return Fate::Starved,
            }
        }
        if self.position.violations.missed > 0 { Fate::Starved } else { Fate::CaughtUp }
    }

    async fn lag(&mut self, speed: Option<u64>) -> Dropped {
        let Some(speed) = speed else { return std::future::pending().await };
        while let Ok(bytes) = self.read().await {
            sleep(Duration::from_secs_f64(bytes as f64 / speed.max(1) as f64)).await;
        }
        Dropped
    }

    /// Reads one chunk, and returns its size.
    async fn read(&mut self) -> Result<usize, Dropped> {
        let Some(Ok(frame)) = self.body.frame().await else { return Err(Dropped) };
        let data = frame.into_data().unwrap_or_default();

        self.frames.push(&data, |event| {
            if let Event::Change { version } = Event::parse(self.encoding, event)
                && let Some((stamp, version)) = Stamp::find(event).zip(version.parse().ok())
            {
                self.position.advance(stamp, version, &self.shared.ledger);
            }
        });
        Ok(data.len())
    }
}

impl fmt::Display for Fates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Fates { caught_up, dropped, starved } = self;
        write!(f, "{dropped} dropped by the server, {caught_up} got all events in the end")?;
        if *starved > 0 {
            write!(f, ", {starved} STILL OPEN BUT LACKING EVENTS")?;
        }
        Ok(())
    }
}
