//! A client that calls any method by its name, so that tests can treat all methods alike.

use super::{Members, PASSWORD};
use crate::fixtures::TIMEOUT;
use bytes::{Buf, BufMut, Bytes};
use pintle_raftstore::node::tenants::CONDITION_METADATA;
use pintle_storage::etcd::messages::txn_request;
use pintle_storage::{Compare, Revision, Txn};
use pintle_wire::etcdserverpb as pb;
use pintle_wire::etcdserverpb::watch_request::RequestUnion;
use pintle_wire::pintle::batch::{CallResponse, call_response};
use pintle_wire::{GrpcMethod, METHODS};
use prost::Message;
use std::fmt::Debug;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::metadata::MetadataValue;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};
use tonic::{Code, Status, Streaming};

/// The last message of a response, or the code and the text of an error.
pub(super) type Reply = Result<Bytes, String>;

/// A request to a method such as `KV/Range`.
pub(super) struct Call {
    pub(super) method: &'static str,
    pub(super) body: Bytes,
    pub(super) description: String,
    condition: Option<pb::Compare>,
}

impl Call {
    pub(super) fn new(method: &'static str, request: impl Message + Debug) -> Call {
        let description = format!("{method} {request:?}");
        Call { method, body: request.encode_to_vec().into(), description, condition: None }
    }

    /// The same call, on the condition that `key` was last written at `revision`.
    pub(super) fn if_unchanged(self, key: Bytes, revision: u64) -> Call {
        let txn = txn_request(Txn::new().when(Compare::unchanged(key, Revision::new(revision))));
        Call { condition: txn.compare.into_iter().next(), ..self }
    }

    pub(super) fn login(name: &str, password: &str) -> Call {
        Call::new(
            "Auth/Authenticate",
            pb::AuthenticateRequest { name: name.into(), password: password.into() },
        )
    }

    pub(super) fn watch(range: pb::RangeRequest) -> Call {
        let pb::RangeRequest { key, range_end, revision: start_revision, .. } = range;
        let create = pb::WatchCreateRequest { key, range_end, start_revision, ..Default::default() };
        Call::new(
            "Watch/Watch",
            pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) },
        )
    }
}

#[derive(Clone)]
pub(super) struct Client {
    channel: Channel,
    token: Option<String>,
}

impl Client {
    pub(super) fn new(url: String) -> Client {
        Client { channel: Endpoint::from_shared(url).unwrap().connect_lazy(), token: None }
    }

    /// A client of a member. With TLS, its certificate names no user.
    pub(super) fn of(members: &Members, index: usize) -> Client {
        let url = members.client_urls().remove(index);
        if url.starts_with("https") { Client::with_certificate(members, "client") } else { Client::new(url) }
    }

    /// A client of the first member.
    pub(super) fn with_certificate(members: &Members, name: &str) -> Client {
        let read =
            |name: &str, end: &str| std::fs::read(members.pki().path(&format!("{name}.{end}"))).unwrap();
        let tls = ClientTlsConfig::new()
            .ca_certificate(Certificate::from_pem(read("ca", "crt")))
            .identity(Identity::from_pem(read(name, "crt"), read(name, "key")));
        let endpoint = Endpoint::from_shared(members.client_urls().remove(0)).unwrap();
        Client { channel: endpoint.tls_config(tls).unwrap().connect_lazy(), token: None }
    }

    pub(super) fn with_token(&self, token: String) -> Client {
        Client { channel: self.channel.clone(), token: Some(token) }
    }

    pub(super) async fn log_in(&self, name: &str) -> Client {
        let response = self.send(&Call::login(name, PASSWORD)).await.unwrap();
        self.with_token(decode::<pb::AuthenticateResponse>(&response).token)
    }

    pub(super) async fn open(&self, call: &Call) -> Result<Streaming<Bytes>, String> {
        let method = METHODS.iter().find(|method| short_name(method) == call.method).unwrap();
        let path = format!("/{}/{}", method.service, method.name).parse().unwrap();
        let mut request = tonic::Request::new(call.body.clone());
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.parse().unwrap());
        }
        if let Some(condition) = &call.condition {
            let encoded = MetadataValue::from_bytes(&condition.encode_to_vec());
            request.metadata_mut().insert_bin(CONDITION_METADATA, encoded);
        }

        let mut grpc = tonic::client::Grpc::new(self.channel.clone());
        grpc.ready().await.unwrap();
        Ok(grpc.server_streaming(request, path, RawCodec).await.map_err(error_text)?.into_inner())
    }

    /// Sends a call. A watch ends after its first response. Errors inside a message count as errors of the call.
    pub(super) async fn send(&self, call: &Call) -> Reply {
        let mut responses = self.open(call).await?;
        let mut last = None;
        while let Some(response) = next(&mut responses).await.inspect_err(|error| {
            assert!(last.is_none(), "{} returned data before {error}", call.description);
        })? {
            if call.method == "Watch/Watch" {
                return watch_response(&response).map(|_| response);
            }
            if call.method == "Batch/Calls"
                && let Some(call_response::Response::Failure(failure)) =
                    decode::<CallResponse>(&response).response
            {
                return Err(error_text(Status::new(Code::from(failure.code), failure.message)));
            }
            last = Some(response);
        }
        Ok(last.unwrap_or_default())
    }
}

pub(super) async fn next(responses: &mut Streaming<Bytes>) -> Result<Option<Bytes>, String> {
    tokio::time::timeout(TIMEOUT, responses.message()).await.expect("a response comes").map_err(error_text)
}

/// Decodes a response of a watch. The reason of a cancellation is an error.
pub(super) fn watch_response(response: &Bytes) -> Result<pb::WatchResponse, String> {
    let response: pb::WatchResponse = decode(response);
    if response.cancel_reason.is_empty() {
        return Ok(response);
    }

    assert!(response.canceled && response.events.is_empty(), "{response:?}");
    let status = response.cancel_reason.strip_prefix("rpc error: code = ");
    Err(status.map_or_else(|| format!("canceled: {}", response.cancel_reason), str::to_owned))
}

pub(super) fn short_name(method: &GrpcMethod) -> String {
    format!("{}/{}", method.service.rsplit('.').next().unwrap(), method.name)
}

pub(super) fn decode<T: Message + Default>(bytes: &Bytes) -> T {
    T::decode(bytes.clone()).unwrap()
}

fn error_text(status: Status) -> String {
    format!("{:?} desc = {}", status.code(), status.message())
}

/// Leaves messages encoded.
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = RawCodec;
    type Decoder = RawCodec;

    fn encoder(&mut self) -> RawCodec {
        RawCodec
    }

    fn decoder(&mut self) -> RawCodec {
        RawCodec
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
