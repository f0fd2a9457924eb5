//! Configuration of the etcd client.

use std::time::Duration;

use bytes::Bytes;

use crate::Limits;
use crate::dial::TlsFiles;

/// Configuration of an [`Etcd`](super::Etcd) client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// URLs of the cluster's members: `http://host:port`, `https://host:port`, `unix://path` or `unixs://path`.
    pub endpoints: Vec<String>,
    /// TLS files for `https` and `unixs` endpoints.
    pub tls: TlsFiles,
    /// Request limits. Members reject requests above their own.
    pub limits: Limits,
    /// Timeout of a call with all retries. The default is 10 s, so that a member's own timeout comes first.
    pub call_timeout: Duration,
    /// Timeout of reads of more than one key. The default is 60 s.
    pub range_timeout: Duration,
    /// Timeout of opening a connection, with TLS and the first response. The default is 5 s.
    pub connect_timeout: Duration,
    /// How long a member may lag behind before its watches move to another one. The default is 15 s.
    pub lag_timeout: Duration,
    /// Largest response message. The default is 128 MiB. Larger ranges are read in pages. A larger watch response ends
    /// the gRPC stream.
    pub response_bytes: usize,
    /// Largest result of a range request with all its pages. The default is 2 GiB - 1, as in kube-apiserver.
    pub range_bytes: usize,
    /// Event queue of each watch, in bytes. The default is 4 MiB. One message may exceed it.
    pub watch_buffer_bytes: usize,
    /// Most watches on a gRPC stream. The default is 256.
    pub watches_per_stream: usize,
    /// Key that is read to get the current revision. It need not exist, but with etcd's authentication the
    /// user must be allowed to read it. The default is the lowest key.
    pub probe_key: Bytes,
    /// Whether to reject members of another cluster, or with another history, than the client has seen. A
    /// connection then needs a leader to open. The default is false.
    pub verify_continuity: bool,
}

impl Options {
    /// Default configuration for these endpoints, without TLS files.
    pub fn new<E: Into<String>>(endpoints: impl IntoIterator<Item = E>) -> Options {
        Options {
            endpoints: endpoints.into_iter().map(Into::into).collect(),
            tls: TlsFiles::default(),
            limits: Limits::default(),
            call_timeout: Duration::from_secs(10),
            range_timeout: Duration::from_secs(60),
            connect_timeout: Duration::from_secs(5),
            lag_timeout: Duration::from_secs(15),
            response_bytes: 128 << 20,
            range_bytes: i32::MAX as usize,
            watch_buffer_bytes: 4 << 20,
            watches_per_stream: 256,
            probe_key: Bytes::from_static(b"\0"),
            verify_continuity: false,
        }
    }
}
