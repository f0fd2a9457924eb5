//! Server side of gRPC and protobuf by field numbers, independent of the server's messages: for stand-ins of the
//! processes that an API server calls on a Unix socket.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::server::SendResponse;
use h2::{RecvStream, SendStream};
use http::{HeaderMap, Response};
use std::collections::BTreeMap;
use std::path::Path;
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;

/// Length of the flag and the size before each message.
const PREFIX: usize = 5;

/// Message without its type. Fields are added in their order on the wire.
#[derive(Debug, Default)]
pub struct Message(Vec<u8>);

/// Fields of a message that has arrived. Absent ones are zero or empty.
#[derive(Debug, Default)]
pub struct Fields {
    numbers: BTreeMap<u64, u64>,
    texts: BTreeMap<u64, Bytes>,
}

/// One call of a client.
pub struct Call {
    /// `/package.Service/Method`.
    pub method: String,
    requests: RecvStream,
    unread: BytesMut,
    head: SendResponse<Bytes>,
    /// As in Go, the headers are sent with the first message.
    responses: Option<SendStream<Bytes>>,
}

impl Message {
    /// Adds a varint field.
    pub fn number(mut self, field: u64, number: u64) -> Message {
        self.put_varint(field << 3);
        self.put_varint(number);
        self
    }

    /// Adds a field of bytes or text.
    pub fn bytes(mut self, field: u64, bytes: impl AsRef<[u8]>) -> Message {
        self.put_varint((field << 3) | 2);
        self.put_varint(bytes.as_ref().len() as u64);
        self.0.extend(bytes.as_ref());
        self
    }

    /// Adds a nested message.
    pub fn message(self, field: u64, message: Message) -> Message {
        self.bytes(field, message.0)
    }

    fn put_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.0.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.0.push(number as u8);
    }
}

impl Fields {
    fn read(mut bytes: Bytes) -> Fields {
        let mut fields = Fields::default();
        while bytes.has_remaining() {
            let key = varint(&mut bytes);
            let number = varint(&mut bytes);
            if key & 7 == 0 {
                fields.numbers.insert(key >> 3, number);
            } else {
                fields.texts.insert(key >> 3, bytes.split_to(number as usize));
            }
        }
        fields
    }

    /// Value of a varint field.
    pub fn number(&self, field: u64) -> u64 {
        self.numbers.get(&field).copied().unwrap_or_default()
    }

    /// Value of a field of bytes.
    pub fn bytes(&self, field: u64) -> Bytes {
        self.texts.get(&field).cloned().unwrap_or_default()
    }

    /// Value of a string field.
    pub fn text(&self, field: u64) -> String {
        String::from_utf8(self.bytes(field).to_vec()).unwrap()
    }

    /// Fields of a nested message.
    pub fn message(&self, field: u64) -> Fields {
        Fields::read(self.bytes(field))
    }
}

fn varint(bytes: &mut Bytes) -> u64 {
    let mut number = 0;
    let mut shift = 0;
    loop {
        let byte = bytes.get_u8();
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return number;
        }
        shift += 7;
    }
}

impl Call {
    /// The next message; `None` after the last. No data is lost if the future is dropped.
    pub async fn receive(&mut self) -> Option<Fields> {
        loop {
            if let Some(mut prefix) = self.unread.get(1..PREFIX) {
                let end = PREFIX + prefix.get_u32() as usize;
                if self.unread.len() >= end {
                    return Some(Fields::read(self.unread.split_to(end).freeze().slice(PREFIX..)));
                }
            }

            let data = self.requests.data().await?.ok()?;
            self.requests.flow_control().release_capacity(data.len()).ok()?;
            self.unread.extend_from_slice(&data);
        }
    }

    /// Sends a message, unless the client has gone.
    pub fn send(&mut self, message: Message) {
        let mut frame = vec![0];
        frame.put_u32(message.0.len() as u32);
        frame.extend(message.0);
        if let Some(responses) = self.responses() {
            let _ = responses.send_data(frame.into(), false);
        }
    }

    /// Ends the call with a code of gRPC; 0 for success.
    pub fn finish(mut self, code: u16, text: &str) {
        let mut trailers = HeaderMap::new();
        trailers.insert("grpc-status", code.into());
        trailers.insert("grpc-message", text.parse().unwrap());
        if let Some(responses) = self.responses() {
            let _ = responses.send_trailers(trailers);
        }
    }

    fn responses(&mut self) -> Option<&mut SendStream<Bytes>> {
        if self.responses.is_none() {
            let head = Response::builder().header("content-type", "application/grpc").body(()).unwrap();
            self.responses = self.head.send_response(head, false).ok();
        }
        self.responses.as_mut()
    }
}

/// Serves a socket until the result is dropped.
pub fn serve<F>(socket: &Path, handle: impl Fn(Call) -> F + Clone + Send + 'static) -> JoinSet<()>
where
    F: Future<Output = ()> + Send + 'static,
{
    let listener = UnixListener::bind(socket).unwrap();
    let mut server = JoinSet::new();
    server.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(serve_connection(stream, handle.clone()));
        }
    });
    server
}

async fn serve_connection<F>(stream: UnixStream, handle: impl Fn(Call) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let Ok(mut connection) = h2::server::handshake(stream).await else { return };

    let mut calls = JoinSet::new();
    while let Some(Ok((request, head))) = connection.accept().await {
        let method = request.uri().path().to_owned();
        let requests = request.into_body();
        calls.spawn(handle(Call { method, requests, unread: BytesMut::new(), head, responses: None }));
    }
    calls.join_all().await;
}
