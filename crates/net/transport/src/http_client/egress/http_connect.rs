//! Tunnels by HTTP CONNECT, as Konnectivity, k3s and Envoy serve them.
//!
//! Upstream: egressselector.tunnelHTTPConnect

use crate::http_client::{innermost_error, io_kind};
use bytes::Bytes;
use http::header::HOST;
use http::uri::Authority;
use http::{Request, Response, StatusCode, Uri};
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper::ext::ReasonPhrase;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use std::io;
use std::pin::pin;
use tokio::io::{AsyncRead, AsyncWrite};

/// Asks the proxy at the other end of `stream` to connect to `address`. `proxy` is its name in errors.
pub(super) async fn open(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    proxy: &str,
    address: &str,
) -> io::Result<TokioIo<Upgraded>> {
    let target: Authority = address.parse().map_err(io::Error::other)?;
    let request = Request::connect(Uri::from(target)).header(HOST, "127.0.0.1").body(Empty::<Bytes>::new());
    let request = request.map_err(io::Error::other)?;

    let unreadable = |error: hyper::Error| {
        let why = innermost_error(&error);
        let text = format!("reading HTTP response from CONNECT to {address} via proxy {proxy} failed: {why}");
        io::Error::new(io_kind(&error), text)
    };
    let handshake = http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(stream));
    let (mut sender, connection) = handshake.await.map_err(unreadable)?;

    let mut tunnel = pin!(async {
        let response = sender.send_request(request).await.map_err(unreadable)?;
        if response.status() != StatusCode::OK {
            let code = response.status().as_u16();
            let reason = reason(&response);
            let text =
                format!("proxy error from {proxy} while dialing {address}, code {code}: {code} {reason}");
            return Err(io::Error::other(text));
        }
        hyper::upgrade::on(response).await.map(TokioIo::new).map_err(unreadable)
    });

    tokio::select! {
        biased;
        tunnel = &mut tunnel => tunnel,
        // The connection ends when it has become the tunnel. If it fails, the request gets its error.
        _ = connection.with_upgrades() => tunnel.await,
    }
}

/// Text of the status line, in which proxies say why they open no tunnel.
fn reason<B>(response: &Response<B>) -> String {
    match response.extensions().get::<ReasonPhrase>() {
        Some(phrase) => String::from_utf8_lossy(phrase.as_bytes()).into_owned(),
        None => response.status().canonical_reason().unwrap_or_default().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    /// What arrives through a tunnel whose proxy sends `response` and closes.
    async fn through(response: &str) -> Result<String, String> {
        let (client, mut proxy) = duplex(1024);
        let serve = async move {
            let wanted = b"CONNECT [fd00::1]:10250 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n";
            let mut request = vec![0; wanted.len()];
            proxy.read_exact(&mut request).await.unwrap();
            assert_eq!(request, wanted);
            proxy.write_all(response.as_bytes()).await.unwrap();
        };
        let (tunnel, ()) = tokio::join!(open(client, "proxy:8131", "[fd00::1]:10250"), serve);

        let mut received = String::new();
        tunnel.map_err(|error| error.to_string())?.read_to_string(&mut received).await.unwrap();
        Ok(received)
    }

    #[tokio::test]
    async fn tunnel_begins_after_the_headers() {
        // Go's server sends this header if a handler writes its status before it takes the connection.
        assert_eq!(
            through("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\ndata").await.unwrap(),
            "data"
        );
        assert_eq!(through("HTTP/1.0 200 Connection established\r\n\r\n").await.unwrap(), "");
    }

    #[tokio::test]
    async fn errors_name_the_proxy_and_the_address() {
        assert_eq!(
            through("HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n").await.unwrap_err(),
            "proxy error from proxy:8131 while dialing [fd00::1]:10250, code 502: 502 Bad Gateway"
        );
        assert_eq!(
            through("HTTP/1.0 403 Access violation\r\n\r\n").await.unwrap_err(),
            "proxy error from proxy:8131 while dialing [fd00::1]:10250, code 403: 403 Access violation"
        );
        assert_eq!(
            through("").await.unwrap_err(),
            "reading HTTP response from CONNECT to [fd00::1]:10250 via proxy proxy:8131 failed: EOF"
        );
    }
}
