//! `pintle ctl certs`: certificates of a development server and of other files.

use crate::support::json_output;
use pintle_tests::member::ctl;
use pintle_tests::{Directory, Identity, Protocol, Server, issue};
use std::sync::Arc;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_of_a_development_server_are_listed_and_renewed() {
    let directory = Arc::new(Directory::new());
    let path = directory.path().to_str().unwrap();
    ctl(&["certs", "--data-dir", path]).await.assert_failure("name a data directory of `pintle dev`");

    let server = Server::start_in(Arc::clone(&directory));
    let listed = json_output(ctl(&["certs", "--data-dir", path, "-o", "json"]).await);
    let entry = |name: &str| {
        let mut entries = listed.as_array().unwrap().iter();
        entries.find(|entry| entry["file"].as_str().unwrap().ends_with(name)).unwrap()
    };
    let admin = entry("pki/admin.crt");
    assert_eq!(admin["subject"], "O=system:masters, CN=kubernetes-admin");
    assert_eq!((&admin["issuer"], &admin["isCa"]), (&"CN=pintle-dev-ca".into(), &false.into()));
    assert!(admin["secondsLeft"].as_i64().unwrap() > 360 * 86_400, "{admin}");
    assert_eq!(entry("pki/front-proxy/ca.crt")["isCa"], true);

    let table = ctl(&["certs", "--data-dir", path]).await.assert_success();
    assert!(table.starts_with("FILE  ") && table.contains("CN=kube-apiserver"), "{table}");

    ctl(&["certs", "--data-dir", path, "--renew"]).await.assert_failure("is in use by another `pintle dev`");
    let certificate = server.pki("admin.crt");
    let authority = server.pki("ca.crt");
    let read = || (std::fs::read(&certificate).unwrap(), std::fs::read(&authority).unwrap());
    let before = read();

    server.stop().await;
    ctl(&["certs", "--data-dir", path, "--renew"]).await.assert_success();
    let after = read();
    assert!(before.0 != after.0 && before.1 == after.1, "certificates are new, their CA is not");

    let server = Server::start_in(Arc::clone(&directory));
    assert_eq!(
        server.connect(Identity::Admin, Protocol::H1).await.get("/api/v1/nodes", &[]).await.status,
        200
    );
    server.stop().await;
}

#[tokio::test]
async fn certificates_of_any_file_are_listed() {
    let directory = Directory::new();
    issue(directory.path(), &["web"]);
    let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();

    let listed = json_output(ctl(&["certs", &path("ca.crt"), &path("web.crt"), "--write-out=json"]).await);
    assert_eq!((listed[0]["isCa"].as_bool(), listed[1]["isCa"].as_bool()), (Some(true), Some(false)));

    ctl(&["certs", &path("web.key")]).await.assert_failure("web.key: the file contains no certificate");
    ctl(&["certs", &path("missing.crt")]).await.assert_failure("missing.crt: No such file or directory");
}
