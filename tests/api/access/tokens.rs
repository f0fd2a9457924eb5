//! Token files, and tokens together with other credentials.

use crate::fixtures::{NAMESPACES, SERVICES};
use pintle_tests::{Apiserver, Directory, MEMORY, Protocol, Reply, TOKEN, issue, request};

async fn send(server: &Apiserver, token: &str, method: &str, path: &str, body: &str) -> Reply {
    let bearer = format!("Bearer {token}");
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    let body = body.to_owned();
    server.connect(Protocol::H1).await.send(request(method, path, &headers, body)).await.unwrap()
}

#[tokio::test]
async fn token_has_the_groups_of_its_record() {
    let directory = Directory::new();
    let tokens = "a-token-for-tests,admin,1,system:masters\n\
        t1,bob,2,\"dev,ops\"\nt2,eve,3,\"dev,system:masters\"\n";
    let server =
        Apiserver::in_memory(&[&directory.write_flag("--token-auth-file", "tokens.csv", tokens)]).await;

    assert_eq!(send(&server, "t1", "GET", NAMESPACES, "").await.status, 403);
    assert_eq!(send(&server, "t2", "GET", NAMESPACES, "").await.status, 200);
    assert_eq!(send(&server, "t3", "GET", NAMESPACES, "").await.status, 401);
    server.stop().await;
}

#[tokio::test]
async fn server_exits_on_a_malformed_token_file() {
    let directory = Directory::new();
    let tokens = directory.write_flag("--token-auth-file", "tokens.csv", "t1,bob,2, \"dev,ops\"\n");
    let ended = Apiserver::run(&[MEMORY, &tokens]).await;
    ended.assert_failure("parse error on line 1, column 11: bare \" in non-quoted-field");
}

#[tokio::test]
async fn token_is_accepted_beside_an_untrusted_client_certificate() {
    let ours = Directory::new();
    let strangers = Directory::new();
    issue(ours.path(), &[]);
    issue(strangers.path(), &["stranger"]);
    let server = Apiserver::in_memory(&[&ours.flag("--client-ca-file", "ca.crt")]).await;

    for protocol in Protocol::ALL {
        let mut client = server.connect_as(&strangers.path().join("stranger.crt"), protocol).await;
        assert_eq!(client.get(NAMESPACES, &[("authorization", TOKEN)]).await.status, 200);
    }

    // The client is not treated as anonymous, although anonymous users may read this path.
    for headers in [&[][..], &[("authorization", "Bearer wrong")]] {
        let mut client = server.connect_as(&strangers.path().join("stranger.crt"), Protocol::H1).await;
        assert_eq!(client.get("/livez", headers).await.status, 401);
    }
    server.stop().await;
}

/// Browsers can't set other headers for a WebSocket.
#[tokio::test]
async fn websocket_subprotocol_can_carry_the_token() {
    let server = Apiserver::in_memory(&[]).await;
    for (token, status, subprotocol) in
        [("YS10b2tlbi1mb3ItdGVzdHM", 101, Some("v1.watch")), ("d3Jvbmc", 401, None)]
    {
        let protocols = format!("base64url.bearer.authorization.k8s.io.{token}, v1.watch");
        let headers = [
            ("connection", "Upgrade"),
            ("upgrade", "websocket"),
            ("sec-websocket-version", "13"),
            ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="),
            ("sec-websocket-protocol", protocols.as_str()),
        ];
        let mut client = server.connect(Protocol::H1).await;
        let request = request("GET", "/api/v1/namespaces?watch=1", &headers, "");
        let response = client.open(request).await.unwrap();

        assert_eq!(response.status().as_u16(), status);
        let chosen = response.headers().get("sec-websocket-protocol").map(|chosen| chosen.to_str().unwrap());
        assert_eq!(chosen, subprotocol);
    }
    server.stop().await;
}

/// The server adopts an IPAddress that an earlier start left behind without its Service; clients must not.
#[tokio::test]
async fn client_with_the_server_s_user_name_can_not_adopt_an_ip_address() {
    let directory = Directory::new();
    let tokens = "a-token-for-tests,admin,1,system:masters\nt1,system:apiserver,2,system:masters\n";
    let server =
        Apiserver::in_memory(&[&directory.write_flag("--token-auth-file", "tokens.csv", tokens)]).await;
    let address = r#"{"metadata":{"name":"10.0.0.77"},"spec":{"parentRef":{"group":"","resource":"services",
        "namespace":"default","name":"web"}}}"#;
    server.create("/apis/networking.k8s.io/v1/ipaddresses", address).await;

    let service = r#"{"metadata":{"name":"web"},"spec":{"clusterIP":"10.0.0.77","ports":[{"port":80}]}}"#;
    let rejected = send(&server, "t1", "POST", SERVICES, service).await;
    rejected.assert_contains(422, "provided IP is already allocated");
    server.stop().await;
}
