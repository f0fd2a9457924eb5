//! exec and attach over SPDY: one stream each for standard input, outputs, the exit status and terminal
//! sizes.
//! Port forwarding: for each client connection a pair of SPDY streams, and a TCP connection to a local port.

use super::frames::{Frame, Reader, Writer};
use super::run::{Input, Output, run};
use super::serve::KubeletRequest;
use std::collections::HashMap;
use std::path::PathBuf;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::{Sender, channel};
use tokio::task::JoinSet;

/// Number of streams that the client opens for a request.
fn stream_count(target: &KubeletRequest) -> usize {
    // With a terminal, standard error is a part of standard output. The exit status always has a stream.
    let has_stderr = target.has("error") && !target.has("tty");
    let optional = [target.has("input"), target.has("output"), has_stderr, target.has("tty")];
    1 + optional.into_iter().filter(|is_opened| *is_opened).count()
}

pub(super) async fn session<S: AsyncRead + AsyncWrite + Send>(
    io: S,
    target: KubeletRequest,
    directory: PathBuf,
) {
    let (from, to) = split(io);
    let mut reader = Reader::new(from);
    let mut writer = Writer::new(to);

    let mut streams = HashMap::new();
    while streams.len() < stream_count(&target) {
        let Frame::Opened { stream, headers } = reader.next().await.unwrap() else { continue };
        writer.reply(stream).await.unwrap();
        streams.insert(headers["streamtype"].clone(), stream);
    }

    let (input_sender, input) = channel(4);
    let (output_sender, mut output) = channel(4);
    let stdin = streams.get("stdin").copied();
    let resize = streams.get("resize").copied();
    let reading = async {
        listen(&mut reader, stdin, resize, input_sender).await;
        std::future::pending::<()>().await;
    };

    let writing = async {
        while let Some(output) = output.recv().await {
            match output {
                Output::Stdout(bytes) => writer.data(streams["stdout"], &bytes, false).await.unwrap(),
                Output::Stderr(bytes) => {
                    let stream = streams.get("stderr").or(streams.get("stdout")).unwrap();
                    writer.data(*stream, &bytes, false).await.unwrap();
                }
                Output::Outcome(outcome) => {
                    writer.data(streams["error"], outcome.as_bytes(), false).await.unwrap();
                    // Kubelets reset all streams, even closed ones.
                    for stream in streams.values() {
                        writer.reset(*stream).await.unwrap();
                    }
                    writer.go_away().await.unwrap();
                    return;
                }
            }
        }
    };

    tokio::select! {
        ((), ()) = async { tokio::join!(run(target, &directory, input, output_sender), writing) } => {}
        () = reading => unreachable!("reading does not end"),
    }
}

async fn listen(
    reader: &mut Reader<impl AsyncRead + Unpin>,
    stdin: Option<u32>,
    resize: Option<u32>,
    input_sender: Sender<Input>,
) {
    while let Ok(frame) = reader.next().await {
        let Frame::Data { stream, bytes, last } = frame else { continue };
        let input = match Some(stream) {
            stream if stream == stdin => Input::Stdin(bytes.to_vec()),
            stream if stream == resize => Input::Size(bytes.to_vec()),
            _ => continue,
        };

        if !bytes.is_empty() && input_sender.send(input).await.is_err() {
            return;
        }
        if last && Some(stream) == stdin && input_sender.send(Input::StdinClosed).await.is_err() {
            return;
        }
    }
}

/// Stream ID, and data for the client; no data ends the stream.
type StreamData = (u32, Vec<u8>);

pub(super) async fn forward_ports<S: AsyncRead + AsyncWrite + Send>(io: S) {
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
