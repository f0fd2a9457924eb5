//! The two ways to read a list. Each benchmark describes a plain list, and this makes its streaming twin.

use crate::client::{Client, in_time};
use crate::failure::Failure;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use memchr::memmem::Finder;
use pintle_soak::Call;
use std::sync::LazyLock;

const STREAMING: &str =
    "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
/// Bytes at the end of a stream that are kept. An `ERROR` event fits.
const TAIL_BYTES: usize = 1024;

/// The annotation of the bookmark after the initial events. It is the same text in JSON and in protobuf.
static INITIAL_EVENTS_END: LazyLock<Finder<'static>> =
    LazyLock::new(|| Finder::new("k8s.io/initial-events-end"));

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Listing {
    /// One response with all objects.
    Plain,
    /// The initial events of a watch, which client-go's informers read.
    Streaming,
}

/// How the initial events of a streaming list have ended.
#[derive(Debug)]
pub(crate) enum InitialEvents {
    Complete {
        bytes: usize,
    },
    /// The server has ended the watch after this text.
    Aborted {
        tail: String,
    },
}

impl Listing {
    /// The request that reads the objects of a plain `list` in this way.
    pub(crate) fn call(self, list: Call) -> Call {
        let separator = if list.path.contains('?') { '&' } else { '?' };
        match self {
            Listing::Plain => list,
            Listing::Streaming => Call { path: format!("{}{separator}{STREAMING}", list.path), ..list },
        }
    }

    /// Reads the objects of a plain `list` in this way, which must succeed, and keeps nothing of them.
    pub(crate) async fn read(self, client: &mut Client, list: Call) -> Result<(), Failure> {
        match self {
            Listing::Plain => client.discard(&list).await,
            Listing::Streaming => start_informer(client, list).await.map(drop),
        }
    }
}

/// Reads a plain `list` as a streaming list, which must succeed. Returns its bytes, and the watch, which is still open.
pub(crate) async fn start_informer(client: &mut Client, list: Call) -> Result<(usize, Incoming), Failure> {
    let call = Listing::Streaming.call(list);
    let mut watch = client.must_open(&call).await?;

    match in_time(InitialEvents::read(&mut watch)).await? {
        InitialEvents::Complete { bytes } => Ok((bytes, watch)),
        InitialEvents::Aborted { tail } => Err(Failure::Server(format!(
            "{}: the watch has ended among its initial events: {tail}",
            call.path
        ))),
    }
}

impl InitialEvents {
    /// Reads up to the bookmark, without parsing the events.
    pub(crate) async fn read(watch: &mut Incoming) -> Result<InitialEvents, Failure> {
        let mut bytes = 0;
        let mut tail = Vec::new();
        while let Some(frame) = watch.frame().await {
            let data = frame?.into_data().unwrap_or_default();
            bytes += data.len();

            // With the end of the previous frame, because the annotation may begin there.
            tail.extend_from_slice(&data);
            if INITIAL_EVENTS_END.find(&tail).is_some() {
                return Ok(InitialEvents::Complete { bytes });
            }
            tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
        }
        Ok(InitialEvents::Aborted { tail: String::from_utf8_lossy(&tail).trim_end().to_owned() })
    }
}
