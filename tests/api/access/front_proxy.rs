//! Users that an authenticating proxy names in headers.

use super::{MEMORY, ready, user_in};
use pintle_tests::{Apiserver, Directory, Protocol, issue};

/// Common name of all certificates of [`issue`].
const NAME: &str = "rcgen self signed cert";
const HEADERS: [&str; 3] = [
    "--requestheader-username-headers=X-Remote-User",
    "--requestheader-group-headers=X-Remote-Group",
    "--requestheader-extra-headers-prefix=X-Remote-Extra-",
];
const ZED: [(&str, &str); 1] = [("x-remote-user", "zed")];

fn flags(directory: &Directory, allowed: &str) -> Vec<String> {
    let ca = directory.path().join("ca.crt");
    let mut flags = HEADERS.map(str::to_owned).to_vec();
    flags.push(format!("--requestheader-client-ca-file={}", ca.display()));
    flags.push(format!("--requestheader-allowed-names={allowed}"));
    flags
}

/// Without `--client-ca-file`, the server asks for certificates all the same.
#[tokio::test]
async fn only_the_proxy_can_name_a_user() {
    let ours = Directory::new();
    let strangers = Directory::new();
    issue(ours.path(), &["proxy"]);
    issue(strangers.path(), &["proxy"]);
    let flags = flags(&ours, NAME);
    let server = ready(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await;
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
    let flags = flags(&directory, "other");
    let server = ready(&flags.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let mut client = server.connect_as(&directory.path().join("proxy.crt"), Protocol::H1).await;
    assert_eq!(client.get("/api/v1/namespaces", &ZED).await.status, 401);
    server.stop().await;
}

#[tokio::test]
async fn server_exits_if_every_client_could_be_the_proxy() {
    let directory = Directory::new();
    issue(directory.path(), &[]);
    let mut flags = flags(&directory, "");
    flags.push(format!("--client-ca-file={}", directory.path().join("ca.crt").display()));
    let flags: Vec<&str> = std::iter::once(MEMORY).chain(flags.iter().map(String::as_str)).collect();
    let ended = Apiserver::run(&flags).await;
    assert_eq!(ended.code, Some(1), "{ended:?}");
    assert!(ended.stderr.contains("--requestheader-allowed-names must be specified"), "{ended:?}");
}
