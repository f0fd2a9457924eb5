//! exec and attach for clients of `v5.channel.k8s.io`: WebSocket to the client, SPDY to the kubelet.
//!
//! ```text
//! client   [channel, bytes...]    0 stdin, 1 stdout, 2 stderr, 3 error (Status), 4 resize; [255, 0] closes stdin
//! kubelet  one stream per channel
//! ```
//! The client connection is upgraded first. Later errors are sent as a Status on channel 3.

use super::super::Connect;
use super::super::backend_response::read_text;
use super::copy::{BUFFER, Clock, END_MAX};
use super::exec_status;
use super::upgrade::{STREAM_PROTOCOL, Upgrade};
use crate::server::Server;
use bytes::{BufMut, Bytes, BytesMut};
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use http::{StatusCode, Uri};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_transport::websocket::WebSocket;
use pintle_transport::{Response, SpdyFrame, SpdyReader, SpdyWriter, websocket};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{ReadHalf, WriteHalf, split};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;

/// WebSocket subprotocol of the client.
pub(super) const PROTOCOL: &str = "v5.channel.k8s.io";
/// Equivalent stream protocol over SPDY, where each stream is closed separately.
const TO_KUBELET: &str = "v4.channel.k8s.io";

const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const ERROR: u8 = 3;
const RESIZE: u8 = 4;
const CLOSE: u8 = 255;

/// Maximum time for the kubelet to accept the upgrade. It first calls the container runtime, which has a timeout of two
/// minutes.
const UPGRADE_MAX: Duration = Duration::from_secs(150);
/// Maximum time for the kubelet to accept all streams.
const OPEN_MAX: Duration = Duration::from_secs(30);
/// Maximum length of the Status from the kubelet, in bytes.
const STATUS_MAX: usize = 64 * 1024;
/// Maximum number of queued pings while the kubelet reads nothing. Further pings are ignored.
const PINGS_MAX: usize = 8;

/// SPDY stream to the kubelet, and the channel of the client for it.
#[derive(Clone, Copy, Debug)]
struct Stream {
    number: u32,
    channel: u8,
}

impl Connect {
    /// Accepts the WebSocket and starts the session.
    pub(super) fn open_session(&self, url: Uri) -> Result<Response, Status> {
        let client = websocket::takeover(&self.head)?;
        let accepted = websocket::accept(&self.head.headers, PROTOCOL)?;
        let upgrade = self.spdy_upgrade(url, &[TO_KUBELET]);
        let wanted = [
            (ERROR, true),
            (STDIN, self.has("stdin")),
            (STDOUT, self.has("stdout")),
            // A terminal combines stdout and stderr.
            (STDERR, self.has("stderr") && !self.has("tty")),
            (RESIZE, self.has("tty")),
        ];
        let channels = wanted.into_iter().filter(|(_, wanted)| *wanted).map(|(channel, _)| channel);
        let streams = (0..).map(|nth| 2 * nth + 1).zip(channels);
        let streams = streams.map(|(number, channel)| Stream { number, channel }).collect();
        let session = run(Arc::clone(&self.server), client, upgrade, streams);
        Ok(self.server.upgraded_connections.serve(accepted, session))
    }
}

async fn run(server: Arc<Server>, client: OnUpgrade, upgrade: Upgrade, streams: Vec<Stream>) {
    let Some(client) = websocket::open(client).await else { return };
    let (mut to_client, mut from_client) = client.split();
    // An empty message signals that the connection is open: on the first output channel, or on the error channel if
    // there is none.
    let outputs = streams.iter().map(|stream| stream.channel);
    let first = outputs.filter(|channel| matches!(*channel, STDOUT | STDERR)).min().unwrap_or(ERROR);
    if to_client.send(Message::Binary(Bytes::from(vec![first]))).await.is_err() {
        return;
    }
    // The client is not read meanwhile, so it may have disconnected.
    let connected = match timeout(UPGRADE_MAX, connect(&server, upgrade)).await {
        Ok(connected) => connected,
        Err(late) => Err(exec_status::of_status(&Status::internal(format!("error sending request: {late}")))),
    };
    let outcome = match connected {
        Ok(kubelet) => copy_streams(&mut to_client, &mut from_client, kubelet, &streams).await,
        Err(outcome) => Some(outcome),
    };
    if let Some(outcome) = outcome {
        let message = [&[ERROR][..], &to_json(&outcome)].concat();
        let sent = timeout(END_MAX, to_client.send(Message::Binary(message.into()))).await;
        if !matches!(sent, Ok(Ok(()))) {
            return;
        }
    }
    if let Ok(client) = to_client.reunite(from_client) {
        websocket::end(client).await;
    }
}

/// Opens a SPDY connection to the kubelet. The error is the Status for the client.
async fn connect(server: &Server, upgrade: Upgrade) -> Result<TokioIo<Upgraded>, Value> {
    let url = upgrade.url.clone();
    let response = upgrade.send(server).await;
    let mut response = response.map_err(|error| {
        exec_status::of_status(&Status::internal(format!("error sending request: Post \"{url}\": {error}")))
    })?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Err(exec_status::of_rejection(&read_text(response.into_body()).await));
    }
    if response.headers().get(&STREAM_PROTOCOL).is_none_or(|chosen| chosen != TO_KUBELET) {
        let why = format!("the kubelet does not support {TO_KUBELET}");
        return Err(exec_status::of_status(&Status::internal(why)));
    }
    let upgraded = hyper::upgrade::on(&mut response).await;
    upgraded.map(TokioIo::new).map_err(|error| exec_status::of_status(&Status::internal(error.to_string())))
}

/// Copies data in both directions. Returns the final Status, or `None` if the client disconnects first.
async fn copy_streams(
    to_client: &mut SplitSink<WebSocket, Message>,
    from_client: &mut SplitStream<WebSocket>,
    kubelet: TokioIo<Upgraded>,
    streams: &[Stream],
) -> Option<Value> {
    let (from_kubelet, to_kubelet) = split(kubelet);
    let broken = |error: io::Error| Some(exec_status::of_status(&Status::internal(error.to_string())));
    let mut from_kubelet = SpdyReader::new(from_kubelet);
    let mut to_kubelet = match SpdyWriter::new(to_kubelet) {
        Ok(writer) => writer,
        Err(error) => return broken(error),
    };
    let opening = timeout(OPEN_MAX, open(&mut from_kubelet, &mut to_kubelet, streams)).await;
    if let Err(error) = opening.unwrap_or_else(|late| Err(late.into())) {
        return broken(error);
    }
    let clock = Clock::new();
    let (pings, pinged) = channel(PINGS_MAX);
    tokio::select! {
        () = up(from_client, to_kubelet, streams, pinged, &clock) => None,
        outcome = down(from_kubelet, to_client, streams, &pings, &clock) => outcome,
        () = clock.runs_out() => None,
    }
}

/// Opens the streams and waits for all replies: kubelets drop data that arrives on a stream before their reply.
async fn open(
    from_kubelet: &mut SpdyReader<ReadHalf<TokioIo<Upgraded>>>,
    to_kubelet: &mut SpdyWriter<WriteHalf<TokioIo<Upgraded>>>,
    streams: &[Stream],
) -> io::Result<()> {
    for stream in streams {
        let name = match stream.channel {
            STDIN => "stdin",
            STDOUT => "stdout",
            STDERR => "stderr",
            RESIZE => "resize",
            _ => "error",
        };
        to_kubelet.open(stream.number, &[("streamType", name)]).await?;
    }
    let mut missing = streams.len();
    while missing > 0 {
        match from_kubelet.next().await? {
            Some(SpdyFrame::Accepted { .. }) => missing -= 1,
            Some(SpdyFrame::Ping(number)) => to_kubelet.ping(number).await?,
            Some(SpdyFrame::Reset(_)) | None => {
                return Err(io::Error::other("the kubelet rejected a stream"));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Copies data from the client to the kubelet, until the client disconnects. If writing fails, output of the kubelet is
/// still read.
async fn up(
    from_client: &mut SplitStream<WebSocket>,
    mut to_kubelet: SpdyWriter<WriteHalf<TokioIo<Upgraded>>>,
    streams: &[Stream],
    mut pinged: Receiver<u32>,
    clock: &Clock,
) {
    let mut inputs: Vec<Stream> =
        streams.iter().filter(|stream| matches!(stream.channel, STDIN | RESIZE)).copied().collect();
    loop {
        let passed = tokio::select! {
            message = from_client.next() => {
                clock.tick();
                let bytes = match message {
                    Some(Ok(Message::Binary(bytes))) => bytes,
                    Some(Ok(Message::Text(text))) => text.into(),
                    Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => continue,
                    Some(Ok(Message::Close(_)) | Err(_)) | None => return,
                };
                match bytes.split_first() {
                    None => Ok(()),
                    Some((&CLOSE, &[channel])) => close(&mut to_kubelet, &mut inputs, channel).await,
                    // A close message without exactly one channel is a protocol error.
                    Some((&CLOSE, _)) => return,
                    Some((channel, bytes)) => pass(&mut to_kubelet, &inputs, *channel, bytes).await,
                }
            }
            Some(number) = pinged.recv() => to_kubelet.ping(number).await,
        };
        if passed.is_err() {
            inputs.clear();
        }
    }
}

async fn pass(
    to_kubelet: &mut SpdyWriter<WriteHalf<TokioIo<Upgraded>>>,
    inputs: &[Stream],
    channel: u8,
    bytes: &[u8],
) -> io::Result<()> {
    let Some(stream) = inputs.iter().find(|stream| stream.channel == channel) else { return Ok(()) };
    for piece in bytes.chunks(BUFFER) {
        to_kubelet.data(stream.number, piece, false).await?;
    }
    Ok(())
}

async fn close(
    to_kubelet: &mut SpdyWriter<WriteHalf<TokioIo<Upgraded>>>,
    inputs: &mut Vec<Stream>,
    channel: u8,
) -> io::Result<()> {
    let Some(at) = inputs.iter().position(|stream| stream.channel == channel) else { return Ok(()) };
    to_kubelet.data(inputs.swap_remove(at).number, &[], true).await
}

/// Copies data from the kubelet to the client, until all streams end. Returns the final Status, or `None` if the client
/// accepts no more data.
async fn down(
    mut from_kubelet: SpdyReader<ReadHalf<TokioIo<Upgraded>>>,
    to_client: &mut SplitSink<WebSocket, Message>,
    streams: &[Stream],
    pings: &Sender<u32>,
    clock: &Clock,
) -> Option<Value> {
    let mut outputs: Vec<Stream> =
        streams.iter().filter(|stream| !matches!(stream.channel, STDIN | RESIZE)).copied().collect();
    let (mut buffer, mut status) = (BytesMut::new(), BytesMut::new());
    while !outputs.is_empty() {
        let frame = match from_kubelet.next().await {
            Ok(Some(frame)) => frame,
            // After its status, the kubelet may close the connection without closing the streams.
            Ok(None) | Err(_) if !status.is_empty() => break,
            Ok(None) => return Some(exec_status::broken(&io::ErrorKind::UnexpectedEof.into())),
            Err(error) => return Some(exec_status::broken(&error)),
        };
        clock.tick();
        let (number, last) = match frame {
            SpdyFrame::Data { stream, last, .. } => (stream, last),
            SpdyFrame::Reset(stream) => (stream, true),
            SpdyFrame::Ping(number) => {
                // If the queue is full, the ping is dropped: the output must still be read.
                let _ = pings.try_send(number);
                continue;
            }
            SpdyFrame::Opened { .. } | SpdyFrame::Accepted { .. } | SpdyFrame::GoAway => continue,
        };
        let Some(at) = outputs.iter().position(|stream| stream.number == number) else { continue };
        let channel = outputs[at].channel;
        loop {
            if channel == ERROR {
                let room = STATUS_MAX.saturating_sub(status.len());
                match from_kubelet.data(&mut status, room).await {
                    Ok(0) => break,
                    Ok(_) => continue,
                    Err(error) => return Some(exec_status::broken(&error)),
                }
            }
            buffer.reserve(BUFFER + 1);
            buffer.put_u8(channel);
            match from_kubelet.data(&mut buffer, BUFFER).await {
                Ok(0) => {
                    buffer.clear();
                    break;
                }
                Ok(_) => to_client.send(Message::Binary(buffer.split().freeze())).await.ok()?,
                Err(error) => return Some(exec_status::broken(&error)),
            }
        }
        if last {
            outputs.swap_remove(at);
        }
    }
    Some(exec_status::of_command(&status))
}
