//! Health checks of members, with the texts of etcd 3.6.

use crate::support::{get, put, start_members};
use pintle_storage::{Error, Storage};
use pintle_testkit::eventually;
use pintle_tests::member::{Plan, start_single};
use pintle_tests::{Connection, Directory, Protocol, request};

/// Status and text of a page.
async fn page(url: &str, path: &str) -> (u16, String) {
    let reply = get(url, path).await;
    (reply.status, reply.text().to_owned())
}

fn ok(text: &str) -> (u16, String) {
    (200, text.to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checks_have_the_names_and_texts_of_etcd() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    let url = &plan.clients[0];

    for path in ["/livez", "/readyz", "/livez/serializable_read", "/readyz/non_learner"] {
        assert_eq!(page(url, path).await, ok("ok\n"), "{path}");
    }

    assert_eq!(page(url, "/livez?verbose").await, ok("[+]serializable_read ok\nok\n"));
    let all =
        "[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n";
    assert_eq!(page(url, "/readyz?verbose").await, ok(all));
    let some = "[+]data_corruption ok\n[+]serializable_read ok\nok\n";
    let query = "/readyz?verbose&exclude=linearizable_read&exclude=non_learner&exclude=unknown";
    assert_eq!(page(url, query).await, ok(some));
    assert_eq!(page(url, "/readyz/linearizable_read?verbose").await, ok("[+]linearizable_read ok\nok\n"));

    assert_eq!(page(url, "/livez/linearizable_read").await.0, 404, "it is no check of /livez");
    assert_eq!(page(url, "/health").await, ok(r#"{"health":"true","reason":""}"#));

    for (method, path) in [("POST", "/readyz"), ("HEAD", "/livez"), ("DELETE", "/health")] {
        let mut connection = Connection::plain(url, Protocol::H1).await.unwrap();
        let reply = connection.send(request(method, path, &[], "")).await.unwrap();
        assert_eq!((reply.status, reply.header("allow")), (405, "GET"), "{method} {path}");
    }
}

/// A probe that restarts members while they wait for each other would prevent the first quorum.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_member_of_a_new_cluster_is_live() {
    let directory = Directory::new();
    let plan = Plan::new(3, "first of three");
    let _member = plan.start(0, &directory.path().join("0"));
    let url = &plan.clients[0];

    eventually!(Connection::plain(url, Protocol::H1).await.is_ok()).await;
    assert_eq!(page(url, "/livez").await, ok("ok\n"));
    assert_eq!(page(url, "/readyz").await.0, 503);
}

/// A restart would not bring the majority back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_a_majority_is_live_but_not_ready() {
    let directory = Directory::new();
    let plan = Plan::new(3, "majority");
    let mut members = start_members(&plan, &directory).await;
    members.truncate(1);

    let url = &plan.clients[0];
    let reply = get(url, "/readyz").await;
    let text = "[+]data_corruption ok\n[+]serializable_read ok\n\
                [-]linearizable_read failed: etcdserver: request timed out\n[+]non_learner ok\n\n";
    assert_eq!((reply.status, reply.text()), (503, text));
    assert_eq!(reply.header("content-type"), "text/plain; charset=utf-8");

    assert_eq!(page(url, "/readyz?exclude=linearizable_read").await, ok("ok\n"));
    assert_eq!(page(url, "/livez").await, ok("ok\n"));
}

/// Readers still need the member.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_without_space_is_live_and_ready() {
    let directory = Directory::new();
    let plan = Plan::new(1, "space");
    let _member = plan.start_with(0, &directory.path().join("data"), &["--quota-backend-bytes=1000000"]);
    plan.healthy().await;

    let storage = plan.storage();
    let url = &plan.clients[0];
    for number in 0_u8.. {
        if let Err(error) = storage.txn(put(vec![number], vec![1_u8; 200_000])).await {
            assert_eq!(error.to_string(), Error::NoSpace.to_string());
            break;
        }
    }

    eventually!(page(url, "/health").await.0 != 200).await;
    assert_eq!(page(url, "/health").await.1, r#"{"health":"false","reason":"ALARM NOSPACE"}"#);
    assert_eq!(page(url, "/health?exclude=NOSPACE").await.0, 200);
    assert_eq!(page(url, "/livez").await, ok("ok\n"));
    assert_eq!(page(url, "/readyz").await, ok("ok\n"));
}
