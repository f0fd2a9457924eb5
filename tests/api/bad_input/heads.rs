//! URLs and headers up to the size limits of kube-apiserver, and larger ones.

use super::Victim;
use super::frames::{self, DATA, END_STREAM, PREFACE, SETTINGS};
use pintle_tests::{Identity, Protocol, Server};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

/// Time limit for a response, so that a missing one fails the test.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(90);

/// Sends a GET that no client library would send. Returns the response body, with HTTP/1.1 also the head
/// before it.
async fn get(server: &Server, protocol: Protocol, target: &str, headers: &[(&str, &str)]) -> String {
    let exchange = async {
        match protocol {
            Protocol::H1 => get_over_http1(server, target, headers).await,
            Protocol::H2 => get_over_http2(server, target, headers).await,
        }
    };
    String::from_utf8(timeout(RESPONSE_TIMEOUT, exchange).await.expect("a response in time")).unwrap()
}

async fn get_over_http1(server: &Server, target: &str, headers: &[(&str, &str)]) -> Vec<u8> {
    let mut stream = server.tls(Identity::Admin, &["http/1.1"]).await;
    let headers: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let request = format!("GET {target} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{headers}\r\n");

    // The server may respond and close the connection before it has read the whole request.
    let _ = stream.write_all(request.as_bytes()).await;
    let mut response = Vec::new();
    let _ = stream.read_to_end(&mut response).await;
    response
}

async fn get_over_http2(server: &Server, target: &str, headers: &[(&str, &str)]) -> Vec<u8> {
    let mut stream = server.tls(Identity::Admin, &["h2"]).await;
    let line = [(":method", "GET"), (":scheme", "https"), (":authority", "a"), (":path", target)];
    let head = frames::head(END_STREAM, 1, &[&line, headers].concat());
    let request = [PREFACE, &frames::frame(SETTINGS, 0, 0, &[]), &head].concat();
    stream.write_all(&request).await.unwrap();

    let response = frames::until_end(&mut stream, 1).await;
    response.into_iter().filter(|frame| frame.kind == DATA).flat_map(|frame| frame.payload).collect()
}

#[tokio::test]
async fn label_selector_with_5000_values_is_accepted() {
    let victim = Victim::new().await;
    let names: Vec<String> = (0..5000).map(|number| format!("namespace-{number}")).collect();
    let selector = format!("kubernetes.io%2Fmetadata.name+in+%28default%2C{}%29", names.join("%2C"));
    let target = format!("/api/v1/namespaces?labelSelector={selector}");
    assert!(target.len() > 65_535, "longer than the http crate's limit for a URI");

    for protocol in Protocol::ALL {
        let response = get(&victim.server, protocol, &target, &[]).await;
        assert!(response.contains(r#""kind":"NamespaceList""#), "{protocol:?}: {response}");
        assert_eq!(response.matches(r#""uid":"#).count(), 1, "{protocol:?}: {response}");
    }
    victim.assert_healthy().await;
}

/// On one HTTP/1.1 connection the server must find the end of the body before the long URL.
#[tokio::test]
async fn long_url_after_a_request_with_body_is_accepted() {
    let victim = Victim::new().await;
    let mut stream = victim.server.tls(Identity::Admin, &["http/1.1"]).await;
    let body = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}"#;
    let post =
        "POST /api/v1/namespaces/default/configmaps HTTP/1.1\r\nhost: a\r\ncontent-type: application/json";
    let post = format!("{post}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(post.as_bytes()).await.unwrap();

    let mut created = Vec::new();
    while !created.ends_with(b"}\n") {
        created.push(stream.read_u8().await.unwrap());
    }
    assert!(created.starts_with(b"HTTP/1.1 201 "), "{}", String::from_utf8_lossy(&created));

    let long = "x".repeat(70_000);
    let get =
        format!("GET /api/v1/namespaces?unknown={long} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
    stream.write_all(get.as_bytes()).await.unwrap();
    let mut listed = String::new();
    stream.read_to_string(&mut listed).await.unwrap();
    assert!(listed.contains(r#""kind":"NamespaceList""#), "{listed}");
    victim.assert_healthy().await;
}

#[tokio::test]
async fn unescaped_query_characters_are_accepted() {
    let victim = Victim::new().await;
    for protocol in Protocol::ALL {
        for (selector, kind) in
            [("a<5", "NamespaceList"), ("a>5", "NamespaceList"), ("a<x", "Status"), ("\"", "Status")]
        {
            let target = format!("/api/v1/namespaces?labelSelector={selector}");
            let response = get(&victim.server, protocol, &target, &[]).await;
            assert!(response.contains(&format!(r#""kind":"{kind}""#)), "{protocol:?} {selector}: {response}");
        }
    }
    victim.assert_healthy().await;
}

/// Comparing each parameter with all previous ones would take minutes.
#[tokio::test]
async fn headers_below_1_mib_are_accepted() {
    let victim = Victim::new().await;
    let parameters: String = (0..90_000).map(|number| format!(";{number:x}=1")).collect();
    let accept = format!("application/json{parameters}");
    let names: Vec<String> = (0..500).map(|number| format!("x-{number}")).collect();
    let mut headers: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "1")).collect();
    headers.push(("accept", &accept));

    for protocol in Protocol::ALL {
        let response = get(&victim.server, protocol, "/api/v1/namespaces", &headers).await;
        assert!(response.contains(r#""kind":"NamespaceList""#), "{protocol:?}: {response}");
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn url_or_headers_over_1_mib_are_rejected() {
    let victim = Victim::new().await;
    let accepted = "x".repeat((1 << 20) - 100);
    for protocol in Protocol::ALL {
        for (target, header) in [(format!("/api?{accepted}"), "1"), ("/api".to_owned(), accepted.as_str())] {
            let response = get(&victim.server, protocol, &target, &[("x", header)]).await;
            assert!(response.contains("APIVersions"), "{protocol:?}: {response}");
        }
    }

    // As in Go, 4 KiB more are tolerated.
    let large = "x".repeat((1 << 20) + 4096);
    for (target, header) in [(format!("/api?{large}"), "1"), ("/api".to_owned(), large.as_str())] {
        let response = get(&victim.server, Protocol::H1, &target, &[("x", header)]).await;
        assert!(response.starts_with("HTTP/1.1 431 "), "{response}");
        let response = get(&victim.server, Protocol::H2, &target, &[("x", header)]).await;
        assert!(response.contains("no larger than 1048576 bytes"), "{response}");
    }
    victim.assert_healthy().await;
}

#[tokio::test]
async fn proxy_url_over_65534_bytes_returns_414() {
    const START: &str = "/api/v1/namespaces/default/pods/missing/proxy/?";
    let victim = Victim::new().await;
    let longest = format!("{START}{}", "x".repeat(65_534 - START.len()));

    for protocol in Protocol::ALL {
        let response = get(&victim.server, protocol, &longest, &[]).await;
        assert!(response.contains("NotFound"), "{protocol:?}: {response}");

        let response = get(&victim.server, protocol, &format!("{longest}x"), &[]).await;
        assert!(response.contains("longer than 65534 bytes"), "{protocol:?}: {response}");
        if protocol == Protocol::H1 {
            assert!(response.starts_with("HTTP/1.1 414 "), "{response}");
        }
    }
    victim.assert_healthy().await;
}
