//! Users that an authenticating proxy names in headers.

use super::user_in;
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, issue};

/// Common name of all certificates of [`issue`].
const NAME: &str = "rcgen self signed cert";
const HEADERS: [&str; 3] = [
    "--requestheader-username-headers=X-Remote-User",
    "--requestheader-group-headers=X-Remote-Group",
    "--requestheader-extra-headers-prefix=X-Remote-Extra-",
];
const ZED: [(&str, &str); 1] = [("x-remote-user", "zed")];

/// Flags of a server whose proxy has a certificate of the CA in `directory`, and the common name `allowed`.
fn flags(directory: &Directory, allowed: &str) -> [String; 2] {
    let ca = directory.flag("--requestheader-client-ca-file", "ca.crt");
    [ca, format!("--requestheader-allowed-names={allowed}")]
}

async fn start(directory: &Directory, allowed: &str) -> Apiserver {
    let [ca, names] = flags(directory, allowed);
    Apiserver::in_memory(&[&HEADERS[..], &[ca.as_str(), names.as_str()]].concat()).await
}

/// Without `--client-ca-file`, the server asks for certificates all the same.
#[tokio::test]
async fn only_the_proxy_can_name_a_user() {
    let ours = Directory::new();
    let strangers = Directory::new();
    issue(ours.path(), &["proxy"]);
    issue(strangers.path(), &["proxy"]);
    let server = start(&ours, NAME).await;
    let [proxy, stranger] = [&ours, &strangers].map(|directory| directory.path().join("proxy.crt"));

    for protocol in Protocol::ALL {
        let mut client = server.connect_as(&proxy, protocol).await;
        assert_eq!(user_in(&client.get("/api/v1/namespaces", &ZED).await), "zed");
        let masters = [ZED[0], ("x-remote-group", "dev"), ("x-remote-group", "system:masters")];
        assert_eq!(client.get("/api/v1/namespaces", &masters).await.status, 200);
        // Without a name, the certificate is no credential.
        assert_eq!(user_in(&client.get("/api/v1/namespaces", &[]).await), "system:anonymous");

        let mut client = server.connect(protocol).await;
        assert_eq!(user_in(&client.get("/api/v1/namespaces", &ZED).await), "system:anonymous");
        let mut client = server.connect_as(&stranger, protocol).await;
        assert_eq!(client.get("/api/v1/namespaces", &ZED).await.status, 401);
    }
    server.stop().await;
}

#[tokio::test]
async fn proxy_needs_an_allowed_name() {
    let directory = Directory::new();
    issue(directory.path(), &["proxy"]);
    let server = start(&directory, "other").await;

    let mut client = server.connect_as(&directory.path().join("proxy.crt"), Protocol::H1).await;
    assert_eq!(client.get("/api/v1/namespaces", &ZED).await.status, 401);
    server.stop().await;
}

#[tokio::test]
async fn server_exits_if_every_client_could_be_the_proxy() {
    let directory = Directory::new();
    issue(directory.path(), &[]);
    let [ca, names] = flags(&directory, "");
    let client_ca = directory.flag("--client-ca-file", "ca.crt");

    let ended = Apiserver::run(&[&[MEMORY, ca.as_str(), &names, &client_ca], &HEADERS[..]].concat()).await;
    ended.assert_failure("--requestheader-allowed-names must be specified");
}
