//! exec, attach and port forwarding over WebSockets, for kubelets that support them: channels in messages, or
//! SPDY inside.

use super::run::{Input, Output, run};
use super::serve::KubeletRequest;
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use std::path::PathBuf;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::mpsc::channel;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

pub(super) async fn session<S>(client: WebSocketStream<S>, target: KubeletRequest, directory: PathBuf)
where
    S: AsyncRead + AsyncWrite + Unpin + Send,
{
    let (mut to_client, mut from_client) = client.split();
    let (input_sender, input) = channel(4);
    let (output_sender, mut output) = channel(4);

    let reading = async {
        while let Some(Ok(Message::Binary(bytes))) = from_client.next().await {
            let input = match bytes[0] {
                0 => Input::Stdin(bytes[1..].to_vec()),
                4 => Input::Size(bytes[1..].to_vec()),
                255 => Input::StdinClosed,
                _ => continue,
            };
            if input_sender.send(input).await.is_err() {
                break;
            }
        }
        std::future::pending::<()>().await;
    };

    let writing = async {
        while let Some(output) = output.recv().await {
            let (channel, bytes) = match output {
                Output::Stdout(bytes) => (1, bytes),
                Output::Stderr(bytes) => (2, bytes),
                Output::Outcome(outcome) => (3, outcome.into_bytes()),
            };
            let message = Bytes::from([&[channel][..], &bytes].concat());
            to_client.send(Message::Binary(message)).await.unwrap();
        }
        let normal = CloseFrame { code: CloseCode::Normal, reason: Utf8Bytes::default() };
        let _ = to_client.send(Message::Close(Some(normal))).await;
    };

    tokio::select! {
        ((), ()) = async { tokio::join!(run(target, &directory, input, output_sender), writing) } => {}
        () = reading => unreachable!("reading does not end"),
    }
}

/// Passes the byte stream inside the messages of `client` to `handler`.
pub(super) async fn unpacked<S>(client: WebSocketStream<S>, handler: impl AsyncFnOnce(DuplexStream))
where
    S: AsyncRead + AsyncWrite + Unpin + Send,
{
    let (ours, theirs) = duplex(64 * 1024);
    let (mut to_client, mut from_client) = client.split();
    let (mut from_us, mut to_us) = split(ours);

    let up = async {
        while let Some(Ok(Message::Binary(bytes))) = from_client.next().await {
            to_us.write_all(&bytes).await.unwrap();
        }
    };

    let down = async {
        let mut buffer = vec![0; 32 * 1024];
        while let Ok(read @ 1..) = from_us.read(&mut buffer).await {
            let message = Bytes::copy_from_slice(&buffer[..read]);
            if to_client.send(Message::Binary(message)).await.is_err() {
                return;
            }
        }
    };

    tokio::select! {
        () = up => {}
        ((), ()) = async { tokio::join!(down, handler(theirs)) } => {}
    }
}
