//! TLS authentication of members and clients, reloaded certificates, and requests of web pages.

use super::members::{Members, Tls};
use super::pki::{Pki, subject};
use crate::fixtures::{TIMEOUT, count_keys, get, put, suite_subject};
use futures_util::future::join_all;
use pintle_raftstore::etcd_api;
use pintle_raftstore::peers::{GrpcTransport, PeerTls};
use pintle_raftstore::raft::Transport;
use pintle_raftstore::serve::{AllowedClients, HostWhitelist, Listener, ServerTls, TlsFiles, serve};
use pintle_storage::dial::{Endpoint, MemberTls, dial};
use pintle_storage::etcd::{Etcd, Options};
use pintle_storage::{Op, Storage, Txn};
use pintle_storage_suite::{Subject as Suite, run};
use pintle_testkit::eventually;
use pintle_testkit::pki::Authority;
use prost::Message;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

async fn start_three(authority: &Authority, allowed: AllowedClients) -> Members {
    Members::start_with_tls(3, Tls { pki: Pki::new(authority), members: allowed }).await
}

fn client(members: &Members, tls: PeerTls) -> Etcd {
    Etcd::new(Options { tls, ..Options::new(members.client_urls()) }).unwrap()
}

async fn served() -> Arc<dyn Suite> {
    let members = start_three(&Authority::generate(), AllowedClients::Any).await;
    let storage = Arc::new(client(&members, members.pki().client(Some("client"))));
    suite_subject(storage, members)
}

macro_rules! some_cases {
    ($($group:ident { $($case:ident)* })*) => {
        $(mod $group {
            $(#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $case() {
                let name = concat!(stringify!($group), "::", stringify!($case));
                crate::served::tls::run(name, crate::served::tls::served).await;
            })*
        })*
    };
}

some_cases! {
    txns {
        create_if_absent_creates_once
        failed_update_returns_current_value
        responses_are_in_order_of_operations
    }
    ranges {
        keys_are_sorted_by_bytes
        past_revisions_can_be_read
    }
    watches {
        watch_delivers_puts_and_deletes
        events_of_a_txn_arrive_together_in_order
        concurrent_watches_each_get_all_events
    }
}

/// Whether a member responds to an introduction request sent with these TLS files.
async fn is_introduced(members: &Members, tls: PeerTls) -> bool {
    let transport = GrpcTransport::new(tls).unwrap();
    transport.introduce(&members.peer_urls()[..1]).await.is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_clients_with_a_certificate_of_the_authority_are_accepted() {
    let ours = Authority::generate();
    let theirs = Authority::generate();
    let members = start_three(&ours, AllowedClients::Any).await;
    let pki = members.pki();

    assert!(client(&members, pki.client(Some("client"))).revision().await.is_ok());
    assert!(is_introduced(&members, pki.client(Some("member"))).await);

    pki.issue(&theirs, "stranger", subject("member"));
    pki.issue(&ours, "late", subject("member").not_after(2020, 1, 1));
    // A client that trusts another authority rejects the members, too.
    let other = Pki::new(&theirs);
    let mistrusting = PeerTls { ca: other.client(None).ca, ..pki.client(Some("client")) };
    let rejected = [pki.client(None), pki.client(Some("stranger")), pki.client(Some("late")), mistrusting];

    // Concurrently, because each client retries until its timeout.
    let is_rejected = async |tls: PeerTls| {
        assert!(client(&members, tls.clone()).revision().await.is_err(), "a client with {tls:?}");
        assert!(!is_introduced(&members, tls.clone()).await, "a member with {tls:?}");
    };
    join_all(rejected.map(is_rejected)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_can_be_restricted_by_name_or_host() {
    for allowed in [
        AllowedClients::CommonNames(vec!["somebody".to_owned(), "member".to_owned()]),
        AllowedClients::Hosts(vec!["member.local".to_owned()]),
    ] {
        let ours = Authority::generate();
        // There is a leader only if the members accept each other.
        let members = start_three(&ours, allowed).await;
        members.node(0).put(put("k", "")).await.unwrap();

        let pki = members.pki();
        assert!(is_introduced(&members, pki.client(Some("member"))).await);
        assert!(!is_introduced(&members, pki.client(Some("client"))).await);
        assert!(client(&members, pki.client(Some("client"))).revision().await.is_ok());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_are_reloaded_while_members_serve() {
    let old = Authority::generate();
    let new = Authority::generate();
    let mut members = start_three(&old, AllowedClients::Any).await;
    let pki = members.pki();
    let storage = Arc::new(client(&members, pki.client(Some("client"))));

    let writing = Arc::clone(&storage);
    let written = watch::Sender::new(0u32);
    let mut seen = written.subscribe();
    let mut traffic = JoinSet::new();
    traffic.spawn(async move {
        loop {
            let op = Op::put("counter", written.borrow().to_string());
            // The member that received the request may be the one that stops.
            match writing.txn(Txn::new().then(op)).await {
                Ok(_) => written.send_modify(|written| *written += 1),
                Err(error) => assert!(error.may_retry() || error.may_have_applied(), "{error}"),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    wait_for_write(&mut seen).await;

    // The usual order: trust both authorities, replace the certificates, then remove the old authority.
    pki.trust(&[&old, &new]);
    for name in ["member", "client"] {
        pki.issue(&new, name, subject("member"));
    }
    pki.trust(&[&new]);

    // Members check the files for each new connection and reject the old certificates from then on.
    let only_new = Pki::new(&new);
    for url in members.client_urls() {
        let address = Endpoint::parse(&url).unwrap();
        let tls = Arc::new(MemberTls::load(only_new.client(Some("client"))).unwrap());
        eventually!(dial(&address, Some(&tls)).await.is_ok(), "the new files are accepted in time").await;
    }

    let only_old = Pki::new(&old);
    let mixed = PeerTls { ca: only_new.client(None).ca, ..only_old.client(Some("client")) };
    assert!(client(&members, mixed).revision().await.is_err(), "the old authority is no longer trusted");

    // A restarted member has only the new files. The others were not restarted and must accept it.
    let index = (members.leader().await + 1) % 3;
    members.stop(index).await;
    members.restart(index).await;
    members.leader().await;
    members.node(index).linearize().await.unwrap();
    wait_for_write(&mut seen).await;
    assert!(traffic.try_join_next().is_none(), "no write failed permanently");
}

/// Waits until more keys are written.
async fn wait_for_write(written: &mut watch::Receiver<u32>) {
    written.mark_unchanged();
    tokio::time::timeout(TIMEOUT, written.changed()).await.expect("writes continue").unwrap();
}

/// Serves the first member's API on another listener while the returned value exists.
fn serve_on(members: &Members, listener: Listener, tls: Option<ServerTls>) -> JoinSet<()> {
    let routes = etcd_api::routes(members.node(0).clone(), etcd_api::Options::default());
    let mut serving = JoinSet::new();
    serving.spawn(async move { serve(listener, tls, routes, CancellationToken::new()).await.unwrap() });
    serving
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_ca_makes_client_certificates_mandatory() {
    let members = start_three(&Authority::generate(), AllowedClients::Any).await;
    let pki = members.pki();
    // Like `--trusted-ca-file` without `--client-cert-auth`.
    let files = TlsFiles { require_client: false, ..pki.server(AllowedClients::Any) };
    let listener = Listener::bind("https://127.0.0.1:0").await.unwrap();
    let url = listener.url.clone();
    let _serving = serve_on(&members, listener, Some(ServerTls::load(files).unwrap()));

    let client = |certificate| {
        Etcd::new(Options { tls: pki.client(certificate), ..Options::new(vec![url.clone()]) }).unwrap()
    };
    assert!(client(Some("client")).revision().await.is_ok());
    assert!(client(None).revision().await.is_err());
}

/// Sends a request over HTTP/1.1 and returns the status and body of the response.
async fn http1(url: &str, request: &str, host: &str, content: &str, body: &[u8]) -> (u16, String) {
    let (_, address) = url.split_once("://").unwrap();
    let mut connection = TcpStream::connect(address).await.unwrap();
    let head = format!(
        "{request} HTTP/1.1\r\nHost: {host}\r\nContent-Type: {content}\r\nContent-Length: {}\r\n\
         Origin: http://evil.example\r\nConnection: close\r\n\r\n",
        body.len()
    );
    connection.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
    let mut response = Vec::new();
    connection.read_to_end(&mut response).await.unwrap();
    let response = String::from_utf8_lossy(&response).into_owned();
    (response.split(' ').nth(1).unwrap().parse().unwrap(), response)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_web_page_cannot_call_grpc_methods() {
    let members = Members::start(1).await;
    let url = members.client_urls().remove(0);
    let message = put("k", "v").encode_to_vec();
    let frame = [&[0, 0, 0, 0, message.len() as u8], &message[..]].concat();

    for content in ["text/plain", "application/grpc", "application/grpc-web+proto"] {
        for path in ["/etcdserverpb.KV/Put", "//etcdserverpb.KV/Put"] {
            let request = format!("POST {path}");
            let (status, response) = http1(&url, &request, "localhost", content, &frame).await;
            assert_eq!(status, 415, "{request} {content}: {response}");
        }
    }

    assert_eq!(count_keys(members.node(0), get("k")).await, 0);

    // Requests for unknown paths must not succeed.
    for path in ["/", "/nothing", "/health"] {
        let (status, _) = http1(&url, &format!("GET {path}"), "localhost", "text/plain", b"").await;
        assert_eq!(status, 404, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn plain_requests_without_tls_need_an_allowed_host() {
    let members = Members::start(1).await;
    let listener = Listener::bind("http://127.0.0.1:0").await.unwrap();
    let listener = listener.with_host_whitelist(HostWhitelist::new(["localhost".to_owned()]));
    let url = listener.url.clone();
    let _serving = serve_on(&members, listener, None);

    // gRPC clients are not browsers and are allowed.
    assert!(Etcd::new(Options::new(vec![url.clone()])).unwrap().revision().await.is_ok());
    for (host, status) in [("localhost:2379", 404), ("evil.example:2379", 421)] {
        let response = http1(&url, "GET /nothing", host, "text/plain", b"").await;
        assert_eq!(response.0, status, "{host}: {}", response.1);
    }
}
