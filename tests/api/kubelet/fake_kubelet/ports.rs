//! Port forwarding: for each client connection a pair of SPDY streams, and a TCP connection to a local port.

use super::frames::{Frame, Reader, Writer};
use std::collections::HashMap;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::{Sender, channel};
use tokio::task::JoinSet;

/// Stream ID, and data for the client; no data ends the stream.
type StreamData = (u32, Vec<u8>);

pub(super) async fn forward<S: AsyncRead + AsyncWrite + Send>(io: S) {
    let (from, to) = split(io);
    let mut reader = Reader::new(from);
    let mut writer = Writer::new(to);
    let (data_sender, mut data) = channel::<StreamData>(16);
    let (reply_sender, mut reply_receiver) = channel::<u32>(16);

    let reading = async {
        let mut connections = HashMap::<u32, OwnedWriteHalf>::new();
        let mut tasks = JoinSet::new();
        while let Ok(frame) = reader.next().await {
            match frame {
                Frame::Opened { stream, headers } => {
                    if headers["streamtype"] == "data" {
                        let port: u16 = headers["port"].parse().unwrap();
                        let (from, to) = TcpStream::connect(("127.0.0.1", port)).await.unwrap().into_split();
                        connections.insert(stream, to);
                        tasks.spawn(send_data(stream, from, data_sender.clone()));
                    }
                    reply_sender.send(stream).await.unwrap();
                }
                Frame::Data { stream, bytes, last } => {
                    if let Some(connection) = connections.get_mut(&stream) {
                        connection.write_all(&bytes).await.unwrap();
                    }
                    if last {
                        connections.remove(&stream);
                    }
                }
                Frame::Other => {}
            }
        }
    };

    let writing = async {
        loop {
            // The client may have closed the connection.
            let result = tokio::select! {
                Some(stream) = reply_receiver.recv() => writer.reply(stream).await,
                Some((stream, bytes)) = data.recv() => writer.data(stream, &bytes, bytes.is_empty()).await,
            };
            if result.is_err() {
                return;
            }
        }
    };

    tokio::select! {
        () = reading => {}
        () = writing => {}
    }
}

async fn send_data(stream: u32, mut pod: OwnedReadHalf, data_sender: Sender<StreamData>) {
    let mut buffer = vec![0; 32 * 1024];
    loop {
        let read = pod.read(&mut buffer).await.unwrap_or_default();
        if data_sender.send((stream, buffer[..read].to_vec())).await.is_err() || read == 0 {
            return;
        }
    }
}
