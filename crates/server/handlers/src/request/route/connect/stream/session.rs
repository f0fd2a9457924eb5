//! exec and attach for clients of `v5.channel.k8s.io`: WebSocket to the client, SPDY to the kubelet.
//!
//! ```text
//! client   [channel, bytes...]    0 stdin, 1 stdout, 2 stderr, 3 error (Status), 4 resize; [255, 0] closes stdin
//! kubelet  one stream per channel
//! ```
//! The client connection is upgraded first. Later errors are sent as a Status on channel 3.

use super::super::Connect;
use super::super::backend_response::read_text;
use super::copy::{BUFFER, CLOSE_TIMEOUT, IdleTimer};
use super::{STREAM_PROTOCOL, Upgrade, exec_status};
use crate::server::Server;
use bytes::{BufMut, Bytes, BytesMut};
use futures_util::SinkExt;
use http::{StatusCode, Uri};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use pintle_meta::value::to_json;
use pintle_meta::{Status, Value};
use pintle_transport::websocket::{FromClient, Takeover, ToClient};
use pintle_transport::{Response, SpdyFrame, SpdyReader, SpdyWriter, websocket};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{ReadHalf, WriteHalf, split};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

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

/// Maximum time for the kubelet to accept the upgrade. It first calls the container runtime, which has a
/// timeout of two minutes.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(150);
/// Maximum time for the kubelet to accept all streams.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum length of the Status from the kubelet, in bytes.
const STATUS_MAX: usize = 64 * 1024;
/// Maximum number of queued pings while the kubelet reads nothing. Further pings are ignored.
const PINGS_MAX: usize = 8;

type ToKubelet = SpdyWriter<WriteHalf<TokioIo<Upgraded>>>;
type FromKubelet = SpdyReader<ReadHalf<TokioIo<Upgraded>>>;

/// SPDY stream to the kubelet, and the channel of the client for it.
#[derive(Clone, Copy, Debug)]
struct Stream {
    number: u32,
    channel: u8,
}

/// How a session ends.
enum End {
    /// With this Status for the client, and a normal closure.
    Status(Value),
    /// Without a Status.
    Close(CloseCode),
}

impl Connect {
    /// Accepts the WebSocket and starts the session.
    pub(super) fn open_session(&self, url: Uri) -> Result<Response, Status> {
        let client = websocket::takeover(&self.head)?;
        let accepted = websocket::accept(&self.head.headers, PROTOCOL)?;

        let upgrade = self.spdy_upgrade(url, &[TO_KUBELET]);
        let session = run(Arc::clone(&self.server), client, upgrade, self.requested_streams());
        Ok(self.server.network.upgraded_connections.serve(accepted, session))
    }

    fn requested_streams(&self) -> Vec<Stream> {
        let mut channels = vec![ERROR];
        if self.has("stdin") {
            channels.push(STDIN);
        }
        if self.has("stdout") {
            channels.push(STDOUT);
        }
        // A terminal combines stdout and stderr.
        if self.has("tty") {
            channels.push(RESIZE);
        } else if self.has("stderr") {
            channels.push(STDERR);
        }

        // In SPDY, the streams that a client opens have odd numbers.
        let numbers = (1..).step_by(2);
        numbers.zip(channels).map(|(number, channel)| Stream { number, channel }).collect()
    }
}

async fn run(server: Arc<Server>, client: Takeover, upgrade: Upgrade, streams: Vec<Stream>) {
    let Some((mut to_client, mut from_client)) = websocket::open(&client).await else { return };
    let code =
        client.until_stop(exchange(&server, &mut to_client, &mut from_client, upgrade, &streams)).await;
    websocket::end(to_client, from_client, code).await;
}

/// Exchanges all messages of a session. Returns the code with which its WebSocket closes.
async fn exchange(
    server: &Server,
    to_client: &mut ToClient,
    from_client: &mut FromClient,
    upgrade: Upgrade,
    streams: &[Stream],
) -> CloseCode {
    // An empty message signals that the connection is open: on the first output channel, or on the error
    // channel if there is none.
    let outputs = streams.iter().map(|stream| stream.channel);
    let first = outputs.filter(|channel| matches!(*channel, STDOUT | STDERR)).min().unwrap_or(ERROR);
    let greeting = Message::Binary(Bytes::from(vec![first]));
    if to_client.send(greeting).await.is_err() {
        return CloseCode::Error;
    }

    // The client is not read meanwhile, so it may have disconnected.
    let end = match timeout(UPGRADE_TIMEOUT, connect(server, upgrade)).await {
        Ok(Ok(kubelet)) => copy_streams(to_client, from_client, kubelet, streams).await,
        Ok(Err(status)) => End::Status(status),
        Err(late) => End::Status(exec_status::internal(format!("error sending request: {late}"))),
    };

    let message = match end {
        End::Status(status) => [&[ERROR][..], &to_json(&status)].concat(),
        End::Close(code) => return code,
    };
    match timeout(CLOSE_TIMEOUT, to_client.send(Message::Binary(message.into()))).await {
        Ok(Ok(())) => CloseCode::Normal,
        Ok(Err(_)) | Err(_) => CloseCode::Error,
    }
}

/// Opens a SPDY connection to the kubelet. The error is the Status for the client.
async fn connect(server: &Server, upgrade: Upgrade) -> Result<TokioIo<Upgraded>, Value> {
    let url = upgrade.url.clone();
    let response = upgrade.send(server).await;
    let mut response = response
        .map_err(|error| exec_status::internal(format!("error sending request: Post \"{url}\": {error}")))?;

    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let text = read_text(response.into_body()).await;
        return Err(exec_status::of_rejection(&text));
    }
    if response.headers().get(&STREAM_PROTOCOL).is_none_or(|chosen| chosen != TO_KUBELET) {
        return Err(exec_status::internal(format!("the kubelet does not support {TO_KUBELET}")));
    }

    let upgraded = hyper::upgrade::on(&mut response).await;
    upgraded.map(TokioIo::new).map_err(exec_status::internal)
}

/// Copies data in both directions.
async fn copy_streams(
    to_client: &mut ToClient,
    from_client: &mut FromClient,
    kubelet: TokioIo<Upgraded>,
    streams: &[Stream],
) -> End {
    let (from_kubelet, to_kubelet) = split(kubelet);
    let mut from_kubelet = SpdyReader::new(from_kubelet);
    let mut to_kubelet = match SpdyWriter::new(to_kubelet) {
        Ok(writer) => writer,
        Err(error) => return End::Status(exec_status::internal(error)),
    };

    let opening = timeout(OPEN_TIMEOUT, open(&mut from_kubelet, &mut to_kubelet, streams)).await;
    if let Err(error) = opening.unwrap_or_else(|late| Err(late.into())) {
        return End::Status(exec_status::internal(error));
    }

    let idle = IdleTimer::new();
    let (pings, pinged) = channel(PINGS_MAX);
    tokio::select! {
        code = copy_input(from_client, to_kubelet, streams, pinged, &idle) => End::Close(code),
        status = copy_output(from_kubelet, to_client, streams, &pings, &idle) => {
            status.map_or(End::Close(CloseCode::Error), End::Status)
        }
        () = idle.expired() => End::Close(CloseCode::Away),
    }
}

/// Opens the streams and waits for all replies: kubelets drop data that arrives on a stream before their
/// reply.
async fn open(
    from_kubelet: &mut FromKubelet,
    to_kubelet: &mut ToKubelet,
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

/// Copies data from the client to the kubelet, until the client disconnects. If writing fails, output of the
/// kubelet is still read.
async fn copy_input(
    from_client: &mut FromClient,
    mut to_kubelet: ToKubelet,
    streams: &[Stream],
    mut pinged: Receiver<u32>,
    idle: &IdleTimer,
) -> CloseCode {
    let mut inputs: Vec<Stream> =
        streams.iter().filter(|stream| matches!(stream.channel, STDIN | RESIZE)).copied().collect();

    loop {
        let written = tokio::select! {
            message = websocket::receive(from_client) => {
                idle.reset();
                let bytes = match message {
                    Ok(Message::Binary(bytes)) => bytes,
                    Ok(Message::Text(text)) => text.into(),
                    Ok(_) => continue,
                    Err(code) => return code,
                };
                match bytes.split_first() {
                    None => Ok(()),
                    Some((&CLOSE, &[channel])) => close(&mut to_kubelet, &mut inputs, channel).await,
                    // A close message without exactly one channel is a protocol error.
                    Some((&CLOSE, _)) => return CloseCode::Protocol,
                    Some((channel, bytes)) => send_input(&mut to_kubelet, &inputs, *channel, bytes).await,
                }
            }
            Some(number) = pinged.recv() => to_kubelet.ping(number).await,
        };

        if written.is_err() {
            inputs.clear();
        }
    }
}

/// Drops the bytes if the channel is not an open input.
async fn send_input(
    to_kubelet: &mut ToKubelet,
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

async fn close(to_kubelet: &mut ToKubelet, inputs: &mut Vec<Stream>, channel: u8) -> io::Result<()> {
    let Some(at) = inputs.iter().position(|stream| stream.channel == channel) else { return Ok(()) };
    let stream = inputs.swap_remove(at);
    to_kubelet.data(stream.number, &[], true).await
}

/// Copies data from the kubelet to the client, until all streams end. Returns the final Status, or `None` if
/// the client accepts no more data.
async fn copy_output(
    mut from_kubelet: FromKubelet,
    to_client: &mut ToClient,
    streams: &[Stream],
    pings: &Sender<u32>,
    idle: &IdleTimer,
) -> Option<Value> {
    let mut outputs: Vec<Stream> =
        streams.iter().filter(|stream| !matches!(stream.channel, STDIN | RESIZE)).copied().collect();
    let mut buffer = BytesMut::new();
    let mut status = BytesMut::new();

    while !outputs.is_empty() {
        let frame = match from_kubelet.next().await {
            Ok(Some(frame)) => frame,
            // After its status, the kubelet may close the connection without closing the streams.
            Ok(None) | Err(_) if !status.is_empty() => break,
            Ok(None) => return Some(exec_status::broken(&io::ErrorKind::UnexpectedEof.into())),
            Err(error) => return Some(exec_status::broken(&error)),
        };
        idle.reset();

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

        let copied = match outputs[at].channel {
            ERROR => read_status(&mut from_kubelet, &mut status).await,
            channel => send_output(&mut from_kubelet, to_client, channel, &mut buffer).await,
        };
        match copied {
            Ok(()) => {}
            Err(OutputError::Kubelet(error)) => return Some(exec_status::broken(&error)),
            Err(OutputError::ClientGone) => return None,
        }

        if last {
            outputs.swap_remove(at);
        }
    }
    Some(exec_status::of_command(&status))
}

/// Why the data of a frame could not be copied.
enum OutputError {
    Kubelet(io::Error),
    ClientGone,
}

/// Appends the data of the current frame to `status`, up to [`STATUS_MAX`].
async fn read_status(from_kubelet: &mut FromKubelet, status: &mut BytesMut) -> Result<(), OutputError> {
    loop {
        let room = STATUS_MAX.saturating_sub(status.len());
        let length = from_kubelet.data(status, room).await.map_err(OutputError::Kubelet)?;
        if length == 0 {
            return Ok(());
        }
    }
}

/// Sends the data of the current frame to the client, in messages that begin with `channel`.
async fn send_output(
    from_kubelet: &mut FromKubelet,
    to_client: &mut ToClient,
    channel: u8,
    buffer: &mut BytesMut,
) -> Result<(), OutputError> {
    loop {
        buffer.reserve(BUFFER + 1);
        buffer.put_u8(channel);
        let length = from_kubelet.data(buffer, BUFFER).await.map_err(OutputError::Kubelet)?;
        if length == 0 {
            buffer.clear();
            return Ok(());
        }

        let message = Message::Binary(buffer.split().freeze());
        to_client.send(message).await.map_err(|_| OutputError::ClientGone)?;
    }
}
