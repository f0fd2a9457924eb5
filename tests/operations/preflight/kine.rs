//! A stand-in for kine, which preflight and the start of a server reject, and servers that resemble it.

use super::{Installation, assert_messages, report};
use pintle_storage::etcd::{Etcd as Client, Options};
use pintle_testkit::grpc::{self, Call, Message};
use pintle_tests::{Apiserver, Directory, Etcd};
use tokio::task::JoinSet;

/// gRPC code and message.
type Rejection = (u16, &'static str);

const KINE: Rejection = (12, "serializable is not implemented by kine");
const OLD_KINE: Rejection = (2, "serializable is unsupported");

/// Field of RangeRequest.
const SERIALIZABLE: u64 = 7;

/// Starts a server without keys and IDs that rejects serializable reads. Returns its URL.
fn start(directory: &Directory, (code, text): Rejection) -> (String, JoinSet<()>) {
    let socket = directory.path().join("kine.sock");
    let server = grpc::serve(&socket, move |mut call: Call| async move {
        let Some(request) = call.receive().await else { return };
        let response = match call.method.as_str() {
            "/etcdserverpb.Maintenance/Status" => {
                Message::default().message(1, Message::default()).bytes(2, "3.5.13")
            }
            "/etcdserverpb.KV/Range" if request.number(SERIALIZABLE) == 1 => return call.finish(code, text),
            "/etcdserverpb.KV/Range" => Message::default().message(1, Message::default().number(3, 1)),
            _ => return call.finish(12, "unknown service"),
        };
        call.send(response);
        call.finish(0, "");
    });
    (format!("unix://{}", socket.display()), server)
}

#[tokio::test]
async fn only_the_words_of_kine_count() {
    let cases = [
        (KINE, true),
        (OLD_KINE, true),
        ((7, "etcdserver: permission denied"), false),
        ((12, "not implemented"), false),
    ];
    for (rejection, expected) in cases {
        let directory = Directory::new();
        let (url, _server) = start(&directory, rejection);
        let client = Client::new(Options { call_timeout: super::TIMEOUT, ..Options::new([url]) }).unwrap();
        assert_eq!(client.is_kine().await, Ok(expected), "{rejection:?}");
    }
}

#[tokio::test]
async fn server_exits() {
    let directory = Directory::new();
    let (url, _server) = start(&directory, KINE);

    let main = format!("--etcd-servers={url}");
    let events = format!("--etcd-servers-overrides=/events#{url}");
    let custom = format!("--etcd-servers-overrides=example.com/tabs#{url}");
    let memory = "--embedded-storage=memory";
    for flags in [&[main.as_str()][..], &[memory, &events], &[memory, &custom]] {
        Apiserver::run(flags).await.assert_failure(&format!("{url}: the storage is kine"));
    }
}

#[tokio::test]
async fn move_is_not_safe_with_an_override_on_kine() {
    if !Etcd::is_installed() {
        return;
    }

    let installation = Installation::start().await;
    let (url, _server) = start(&installation.files, KINE);

    for resource in ["/events", "example.com/tabs"] {
        let flag = format!("--etcd-servers-overrides={resource}#{url}");
        let ended = installation.preflight(&["--output=json", "--allow-warnings"], &[&flag]).await;
        assert_messages(&report(&ended), "error", &["the storage is kine"]);
    }
}
