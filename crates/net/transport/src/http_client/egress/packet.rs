//! Messages of Konnectivity's `ProxyService`, with the fields that a client needs.

use bytes::Bytes;
use prost::{Enumeration, Message, Oneof};

/// The only method: packets in both directions.
pub(super) const PROXY: &str = "/ProxyService/Proxy";

/// Message in either direction.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Packet {
    /// Repeats which payload it has.
    #[prost(enumeration = "PacketType", tag = "1")]
    packet_type: i32,
    #[prost(oneof = "Payload", tags = "2, 3, 4, 5, 6, 7")]
    pub(super) payload: Option<Payload>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
enum PacketType {
    DialRequest = 0,
    DialResponse = 1,
    CloseRequest = 2,
    CloseResponse = 3,
    Data = 4,
    DialClosed = 5,
}

#[derive(Clone, PartialEq, Oneof)]
pub(super) enum Payload {
    #[prost(message, tag = "2")]
    DialRequest(DialRequest),
    #[prost(message, tag = "3")]
    DialResponse(DialResponse),
    #[prost(message, tag = "4")]
    Data(Data),
    #[prost(message, tag = "5")]
    CloseRequest(CloseRequest),
    /// The connection has ended, at the request of either side.
    #[prost(message, tag = "6")]
    CloseResponse(()),
    /// The server has given up the dial.
    #[prost(message, tag = "7")]
    DialClosed(()),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct DialRequest {
    #[prost(string, tag = "1")]
    pub(super) protocol: String,
    /// `host:port`.
    #[prost(string, tag = "2")]
    pub(super) address: String,
    /// Random: the server tells the dials of all its clients apart by it.
    #[prost(int64, tag = "3")]
    pub(super) dial_id: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct DialResponse {
    /// Empty if the agent has connected.
    #[prost(string, tag = "1")]
    pub(super) error: String,
    #[prost(int64, tag = "2")]
    pub(super) connection_id: i64,
    #[prost(int64, tag = "3")]
    pub(super) dial_id: i64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Data {
    #[prost(int64, tag = "1")]
    pub(super) connection_id: i64,
    #[prost(bytes = "bytes", tag = "3")]
    pub(super) bytes: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct CloseRequest {
    #[prost(int64, tag = "1")]
    pub(super) connection_id: i64,
}

impl From<Payload> for Packet {
    fn from(payload: Payload) -> Packet {
        let packet_type = match payload {
            Payload::DialRequest(_) => PacketType::DialRequest,
            Payload::DialResponse(_) => PacketType::DialResponse,
            Payload::Data(_) => PacketType::Data,
            Payload::CloseRequest(_) => PacketType::CloseRequest,
            Payload::CloseResponse(()) => PacketType::CloseResponse,
            Payload::DialClosed(()) => PacketType::DialClosed,
        };
        Packet { packet_type: packet_type.into(), payload: Some(payload) }
    }
}
