//! The client and servers that end responses and connections in unusual ways.

use super::*;
use futures_util::future::BoxFuture;
use pintle_testkit::late_frames;
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
const OPTIONS: FetchOptions = FetchOptions { redirects: Redirects::All, body_max: 100, compression: true };

fn client(proxies: Proxies) -> HttpClient {
    let tls = ClientTls::load(ClientFiles::default(), DefaultTrust::SkipVerify, "http/1.1").unwrap();
    let dialer = Dialer::new(tls, Duration::from_secs(30), AllowedAddresses::Anywhere);
    HttpClient::new(dialer.with_proxies(Arc::new(proxies)), HttpOptions::default())
}

async fn listen() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    (listener, address)
}

async fn fetch(client: &HttpClient, method: &str, url: String) -> Result<Bytes, String> {
    let request = Request::builder().method(method).uri(url);
    let request = request.header("authorization", basic_authorization("u", "p")).body(Bytes::new()).unwrap();
    let response = client.fetch(request, OPTIONS).await.map_err(|error| error.to_string())?;
    response.into_body().map_err(|error| error.to_string())
}

/// Reads a request without a body, writes `response`, and returns the request.
async fn respond(stream: &mut TcpStream, response: &str) -> String {
    let mut request = String::new();
    while !request.ends_with("\r\n\r\n") {
        request.push(stream.read_u8().await.unwrap().into());
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    request
}

/// Like [`respond`], on the next connection, which is closed afterwards.
async fn respond_once(listener: &TcpListener, response: &str) -> String {
    respond(&mut listener.accept().await.unwrap().0, response).await
}

#[tokio::test]
async fn late_frames_do_not_close_a_connection_of_http2() {
    let own = client(Proxies::default());
    let mut with_default_limit = own.builder();
    with_default_limit.http2_max_local_error_reset_streams(1024);

    for (mut builder, stays_open) in [(own.builder(), true), (with_default_limit, false)] {
        let (listener, address) = listen().await;
        let client = builder.http2_only(true).build::<_, String>(own.dialer.clone());
        let requests = async {
            for _ in 0..late_frames::REQUESTS {
                client.get(format!("http://{address}").parse().unwrap()).await.ok()?;
            }
            Some(())
        };

        let serving = async { late_frames::serve(listener.accept().await.unwrap().0).await };
        let is_complete = tokio::select! {
            completed = requests => completed.is_some(),
            _ = serving => false,
        };
        assert_eq!(is_complete, stays_open);
    }
}

#[tokio::test]
async fn responses_end_in_many_ways() {
    let interim = format!("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nlink: a\r\n\r\n{OK}");
    for (response, expected) in [
        ("HTTP/1.0 200 OK\r\n\r\nok", Some("ok")),
        ("HTTP/1.1 200\n\nok", Some("ok")),
        ("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2;a=b\r\nok\r\n0\r\nc: d\r\n\r\n", Some("ok")),
        ("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok\n", Some("ok")),
        (&interim, Some("ok")),
        ("HTTP/1.1 200 OK\r\ncontent-encoding: gzip\r\ncontent-length: 0\r\n\r\n", Some("")),
        ("HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\nok", None),
        ("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\nok\r\n", None),
    ] {
        let (listener, address) = listen().await;
        let client = client(Proxies::default());

        let fetched = fetch(&client, "GET", format!("http://{address}"));
        let (body, _) = tokio::join!(fetched, respond_once(&listener, response));
        assert_eq!(body.ok(), expected.map(Bytes::from), "{response}");
    }
}

#[tokio::test]
async fn only_safe_requests_are_repeated_if_a_reused_connection_ends() {
    for (method, expected) in [("GET", Ok(Bytes::from("ok"))), ("POST", Err("EOF".to_owned()))] {
        let (listener, address) = listen().await;
        let client = client(Proxies::default());
        let call = async {
            fetch(&client, method, format!("http://{address}")).await.unwrap();
            fetch(&client, method, format!("http://{address}")).await
        };
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            respond(&mut stream, OK).await;
            respond(&mut stream, "").await;
            drop(stream);
            loop {
                respond_once(&listener, OK).await;
            }
        };

        tokio::select! {
            body = call => assert_eq!(body, expected),
            () = serve => {}
        }
    }
}

#[tokio::test]
async fn credentials_do_not_follow_a_redirect_to_another_server() {
    let (first, first_address) = listen().await;
    let (second, second_address) = listen().await;
    let redirect = |to: &str| format!("HTTP/1.1 307 Moved\r\nconnection: close\r\nlocation: {to}\r\n\r\n");
    let serve = async {
        [
            respond_once(&first, &redirect("/same")).await,
            respond_once(&first, &redirect(&format!("http://{second_address}/other"))).await,
            respond_once(&second, &redirect(&format!("http://{first_address}/back"))).await,
            respond_once(&first, OK).await,
        ]
    };

    let client = client(Proxies::default());
    let (body, requests) = tokio::join!(fetch(&client, "GET", format!("http://{first_address}")), serve);
    assert_eq!(body.unwrap(), "ok");
    assert_eq!(requests.map(|request| request.contains("Authorization")), [true, true, false, false]);
}

#[tokio::test]
async fn proxied_requests_follow_no_redirect() {
    let (listener, address) = listen().await;
    let client = client(Proxies::default());
    let request = Request::get(format!("http://{address}")).body(whole("")).unwrap();
    let moved = "HTTP/1.1 302 Found\r\nlocation: /a\r\ncontent-length: 0\r\n\r\n";

    let (response, _) = tokio::join!(client.send(request), respond_once(&listener, moved));
    assert_eq!(response.unwrap().status(), 302);
}

#[tokio::test]
async fn http_proxy_gets_the_whole_url_and_its_password() {
    let (listener, address) = listen().await;
    let client = client(Proxies::always(Proxy::parse(&format!("http://a:b@{address}")).unwrap()));

    let fetched = fetch(&client, "GET", "http://webhook.test/check".to_owned());
    let (body, request) = tokio::join!(fetched, respond_once(&listener, OK));
    assert_eq!(body.unwrap(), "ok");
    assert!(request.starts_with("GET http://webhook.test/check HTTP/1.1\r\n"), "{request}");
    assert!(request.contains("Proxy-Authorization: Basic YTpi\r\n"), "{request}");
}

#[tokio::test]
async fn proxy_is_not_asked_for_a_name_whose_address_is_not_allowed() {
    let (_listener, address) = listen().await;
    let proxies = Proxies::always(Proxy::parse(&format!("http://{address}")).unwrap());
    let tls = ClientTls::load(ClientFiles::default(), DefaultTrust::SkipVerify, "http/1.1").unwrap();
    let dialer = Dialer::new(tls, Duration::from_secs(30), AllowedAddresses::Proxyable);

    let url = format!("http://localhost:{}", address.port()).parse().unwrap();
    let rejected = dialer.with_proxies(Arc::new(proxies)).probe(&url).await.unwrap_err();
    assert_eq!(rejected.to_string(), "address not allowed");
}

#[tokio::test]
async fn socks_proxy_resolves_the_name() {
    let (listener, address) = listen().await;
    let client = client(Proxies::always(Proxy::parse(&format!("socks5://{address}")).unwrap()));
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.read_exact(&mut [0; 3]).await.unwrap();
        stream.write_all(&[5, 0]).await.unwrap();

        let mut connect = [0; 19];
        stream.read_exact(&mut connect).await.unwrap();
        assert_eq!(&connect, b"\x05\x01\x00\x03\x0cwebhook.test\x00\x50");
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await.unwrap();
        respond(&mut stream, OK).await
    };

    let (body, request) = tokio::join!(fetch(&client, "GET", "http://webhook.test/check".to_owned()), serve);
    assert_eq!(body.unwrap(), "ok");
    assert!(request.starts_with("GET /check "), "{request}");
}

/// Chooses its ports of the loopback address in turn.
#[derive(Debug)]
struct RoundRobin {
    ports: [u16; 2],
    calls: AtomicUsize,
}

impl Resolver for RoundRobin {
    fn resolve(&self) -> BoxFuture<'_, Result<Endpoint, String>> {
        let port = self.ports[self.calls.fetch_add(1, Ordering::Relaxed) % self.ports.len()];
        Box::pin(std::future::ready(Ok(("127.0.0.1".to_owned(), port))))
    }

    fn resolve_all(&self) -> BoxFuture<'_, Result<Vec<Endpoint>, String>> {
        let endpoints = self.ports.map(|port| ("127.0.0.1".to_owned(), port));
        Box::pin(std::future::ready(Ok(endpoints.into())))
    }

    fn is_per_request(&self) -> bool {
        true
    }
}

#[tokio::test]
async fn request_goes_to_its_endpoint_although_another_has_an_idle_connection() {
    let (first, first_address) = listen().await;
    let (second, second_address) = listen().await;
    let ports = [first_address.port(), second_address.port()];
    let resolver = RoundRobin { ports, calls: AtomicUsize::new(0) };
    let dialer = client(Proxies::default()).dialer.with_resolver(Some(Arc::new(resolver)));
    let client = HttpClient::new(dialer, HttpOptions::default());

    let mut open_connections = Vec::new();
    for listener in [first, second] {
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let request = respond(&mut stream, OK).await;
            open_connections.push(stream);
            request
        };

        let fetched = fetch(&client, "GET", "http://hook.default.svc".to_owned());
        let served = tokio::time::timeout(Duration::from_secs(30), async { tokio::join!(fetched, serve) });
        let (body, request) = served.await.expect("the request reaches this endpoint");
        assert_eq!(body.unwrap(), "ok");
        assert!(request.contains("Host: hook.default.svc\r\n"), "{request}");
    }
}
