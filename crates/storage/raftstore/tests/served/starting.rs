//! A member that is starting. etcd's Go client opens a stream again after the code `Unavailable`, unless
//! the message is `etcdserver: no leader`.

use super::members::{Members, Setup, wait_listening};
use crate::fixtures::options;
use futures_util::stream;
use pintle_raftstore::node::{Node, Options, StartError};
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::raft::RaftTimeouts;
use pintle_testkit::eventually;
use pintle_wire::etcdserverpb::lease_client::LeaseClient;
use pintle_wire::etcdserverpb::watch_client::WatchClient;
use std::fs;
use std::time::Duration;
use tonic::transport::Endpoint;
use tonic::{Code, Request, Status};

const NO_LEADER: &str = "etcdserver: no leader";

fn requiring_leader<T>() -> Request<stream::Pending<T>> {
    let mut request = Request::new(stream::pending());
    request.metadata_mut().insert("hasleader", "true".parse().unwrap());
    request
}

/// Opens a watch stream and a keep-alive stream, and returns their errors.
async fn rejections(url: &str) -> Vec<Status> {
    wait_listening(url).await;
    let channel = Endpoint::from_shared(url.to_owned()).unwrap().connect().await.unwrap();
    let watch = WatchClient::new(channel.clone()).watch(requiring_leader()).await.err();
    let keep_alive = LeaseClient::new(channel).lease_keep_alive(requiring_leader()).await.err();
    watch.into_iter().chain(keep_alive).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_member_that_has_served_ends_streams_for_lack_of_a_leader() {
    // The test waits for a lost leader, and further elections do it no harm.
    let timeouts =
        RaftTimeouts { heartbeat: Duration::from_millis(100), election: Duration::from_millis(750) };
    let setup = Setup { timeouts: Some(timeouts), tls: None };
    let mut members = Members::start_as(2, setup, |_, _| {}).await;
    let url = members.client_urls().remove(0);
    members.stop_all().await;

    members.restart(0).await;
    let while_starting = rejections(&url).await;
    assert_eq!(while_starting.len(), 2, "API servers must try another member at once");
    for status in while_starting {
        assert_eq!(status.code(), Code::Unavailable);
        assert_ne!(status.message(), NO_LEADER);
    }

    members.restart(1).await;
    eventually!(rejections(&url).await.is_empty()).await;
    eventually!(members.node(0).linearize().await).await;

    members.stop(1).await;
    let status = eventually!(rejections(&url).await.pop()).await;
    assert_eq!(status.message(), NO_LEADER);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_has_restarted_itself_founds_no_cluster() {
    let mut members = Members::start(1).await;
    members.announce(0).await;
    members.stop(0).await;
    let path = members.path(0);
    fs::remove_dir_all(&path).unwrap();

    let start_error = async || {
        let options = Options { is_restarted: true, ..options(&path, 0, members.peer_urls()) };
        Node::start(options, &GrpcTransport::new(PeerTls::default()).unwrap()).await.unwrap_err()
    };

    assert!(matches!(start_error().await, StartError::Waiting(_)));
    assert!(!path.exists());

    fs::create_dir(&path).unwrap();
    assert!(matches!(start_error().await, StartError::Waiting(_)));
    assert_eq!(crate::files_below(&path), [path.join("lock")]);
}
