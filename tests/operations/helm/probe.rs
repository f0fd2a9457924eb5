//! HTTP probes of a kubelet. They pass with a status from 200 to 399.

use pintle_tests::{Connection, Protocol};
use std::net::SocketAddr;
use std::path::Path;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Probes a server whose certificate is signed by `trusted`. A kubelet would not verify it.
pub(crate) async fn https(address: SocketAddr, trusted: &Path, path: &str) -> bool {
    match Connection::to(address, trusted, Protocol::H1).await {
        Ok(mut connection) => is_success(connection.get(path, &[]).await.status),
        Err(_) => false,
    }
}

/// Probes a server without TLS.
pub(crate) async fn http(address: SocketAddr, path: &str) -> bool {
    let request = format!("GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(request.as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        std::io::Result::Ok(response)
    };
    let response = exchange.await.unwrap_or_default();
    response.split(' ').nth(1).and_then(|status| status.parse().ok()).is_some_and(is_success)
}

fn is_success(status: u16) -> bool {
    (200..400).contains(&status)
}
