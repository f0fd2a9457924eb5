//! Metadata that identifies the sender and the recipient of every request between members.

use crate::node::Identity;
use http::HeaderMap;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};
use tonic::{Request, Status};

/// Version of the protocol between members. A member accepts only its own.
const VERSION: u32 = 1;

const CLUSTER: &str = "pintle-cluster";
const FROM: &str = "pintle-from";
const TO: &str = "pintle-to";
const PROTOCOL_VERSION: &str = "pintle-version";

/// Identifies the sender and the recipient of a request.
#[derive(Clone, Debug)]
pub(super) struct Credentials {
    cluster: MetadataValue<Ascii>,
    from: MetadataValue<Ascii>,
    to: MetadataValue<Ascii>,
}

impl Credentials {
    pub(super) fn new(cluster: u64, from: u64, to: u64) -> Credentials {
        Credentials { cluster: hex_value(cluster), from: hex_value(from), to: hex_value(to) }
    }

    /// Adds the metadata to a request.
    pub(super) fn with<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        metadata.insert(CLUSTER, self.cluster.clone());
        metadata.insert(FROM, self.from.clone());
        metadata.insert(TO, self.to.clone());
        metadata.insert(PROTOCOL_VERSION, hex_value(VERSION.into()));
        request
    }
}

/// Rejects a request from another cluster, for another member or with an unsupported version. Returns the ID of the
/// sender.
pub(super) fn check(own: &Identity, metadata: &MetadataMap) -> Result<u64, Status> {
    let rejected = |why: String| Err(Status::permission_denied(why));
    let number = |name| read_number(metadata, name);
    let (Some(cluster), Some(from), Some(to), Some(version)) =
        (number(CLUSTER), number(FROM), number(TO), number(PROTOCOL_VERSION))
    else {
        return rejected("the request does not identify its sender".to_owned());
    };

    if version != u64::from(VERSION) {
        return rejected(format!(
            "it uses version {version} of the peer protocol, this member uses version {VERSION}"
        ));
    }
    if cluster != own.cluster {
        return rejected(format!(
            "it belongs to cluster {cluster:x}, this member to cluster {:x}",
            own.cluster
        ));
    }
    if to != own.member {
        return rejected(format!("the request is for member {to:x}, this is member {:x}", own.member));
    }
    Ok(from)
}

/// Returns the cluster ID and the member ID that a request is meant for.
pub(super) fn recipient(metadata: &MetadataMap) -> Option<(u64, u64)> {
    Some((read_number(metadata, CLUSTER)?, read_number(metadata, TO)?))
}

fn read_number(metadata: &MetadataMap, name: &'static str) -> Option<u64> {
    u64::from_str_radix(metadata.get(name)?.to_str().ok()?, 16).ok()
}

/// Returns the member ID that the sender of a request claims to have.
pub(super) fn sender(headers: &HeaderMap) -> Option<u64> {
    u64::from_str_radix(headers.get(FROM)?.to_str().ok()?, 16).ok()
}

fn hex_value(number: u64) -> MetadataValue<Ascii> {
    MetadataValue::try_from(format!("{number:x}")).expect("hexadecimal digits are ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_only_requests_of_the_cluster_for_this_member() {
        let own = Identity { cluster: 0xc, member: 0xa, token: String::new() };
        let request_metadata =
            |cluster, from, to| Credentials::new(cluster, from, to).with(()).metadata().clone();

        assert_eq!(check(&own, &request_metadata(0xc, 0xb, 0xa)).unwrap(), 0xb);
        for metadata in [request_metadata(0xd, 0xb, 0xa), request_metadata(0xc, 0xb, 0xb), MetadataMap::new()]
        {
            assert_eq!(check(&own, &metadata).unwrap_err().code(), tonic::Code::PermissionDenied);
        }
    }
}
