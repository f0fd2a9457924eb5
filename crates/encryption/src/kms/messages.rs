//! Protobuf messages of the gRPC service `v2.KeyManagementService`, and the stored form of a value. Those with
//! a seed have no `Debug` output.

use bytes::Bytes;
use prost::Message;
use std::collections::BTreeMap;

#[derive(Clone, Message)]
pub(super) struct StatusRequest {}

#[derive(Message)]
pub(super) struct StatusResponse {
    #[prost(string, tag = "1")]
    pub(super) version: String,
    #[prost(string, tag = "2")]
    pub(super) healthz: String,
    #[prost(string, tag = "3")]
    pub(super) key_id: String,
}

#[derive(Clone, Message)]
#[prost(skip_debug)]
pub(super) struct EncryptRequest {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) plaintext: Bytes,
    #[prost(string, tag = "2")]
    pub(super) uid: String,
}

#[derive(Message)]
pub(super) struct EncryptResponse {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
}

#[derive(Clone, Message)]
pub(super) struct DecryptRequest {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) uid: String,
    #[prost(string, tag = "3")]
    pub(super) key_id: String,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
}

#[derive(Message)]
#[prost(skip_debug)]
pub(super) struct DecryptResponse {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) plaintext: Vec<u8>,
}

/// First field of the stored message `EncryptedObject`. The others are those of [`DekSource`].
#[derive(Message)]
pub(super) struct EncryptedData {
    #[prost(bytes = "bytes", tag = "1")]
    pub(super) data: Bytes,
}

/// A seed or data encryption key (DEK) as the plugin has encrypted it. Many values have the same.
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub(super) struct DekSource {
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(bytes = "vec", tag = "3")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub(super) annotations: BTreeMap<String, Vec<u8>>,
    /// [`AES_GCM_KEY`] or [`SEED`].
    #[prost(int32, tag = "5")]
    pub(super) source_type: i32,
}

/// The source is the key of AES-GCM. Kubernetes wrote these until 1.28.
pub(super) const AES_GCM_KEY: i32 = 0;
/// The source is a seed, of which the key of each value is derived.
pub(super) const SEED: i32 = 1;
