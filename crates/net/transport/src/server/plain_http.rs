//! Plain HTTP requests on the HTTPS port, which get a 400 response as from net/http.

use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The first byte of every TLS connection: a handshake record.
const HANDSHAKE: u8 = 22;
/// First bytes of HTTP requests.
const BEGINNINGS: [&[u8; 5]; 5] = [b"GET /", b"HEAD ", b"POST ", b"PUT /", b"OPTIO"];
const RESPONSE: &[u8] = b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
/// Maximum time for the client to read the response and close its side.
const LINGER_MAX: Duration = Duration::from_millis(500);

/// Waits for the first byte. Responds to a plain HTTP request with 400; returns any other connection.
///
/// # Errors
/// Errors of the connection.
pub(super) async fn reject(mut stream: TcpStream) -> io::Result<Option<TcpStream>> {
    let mut beginning = [0; 5];
    let length = stream.peek(&mut beginning).await?;
    let seen = &beginning[..length];

    // A partial match is enough: no TLS record starts with these bytes.
    if length == 0 || seen[0] == HANDSHAKE || !BEGINNINGS.iter().any(|begins| begins.starts_with(seen)) {
        return Ok(Some(stream));
    }

    stream.write_all(RESPONSE).await?;
    stream.shutdown().await?;

    // Closing a socket with unread data resets the connection, and the response would be lost.
    let rest = async { while stream.read(&mut [0; 1024]).await.is_ok_and(|length| length > 0) {} };
    let _ = timeout(LINGER_MAX, rest).await;
    Ok(None)
}
