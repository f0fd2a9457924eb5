//! Sockets for the URLs in etcd's `--listen-*-urls` flags.

use super::request_filter::HostWhitelist;
use crate::node::Node;
use pintle_flowcontrol::memory::MemoryBudget;
use pintle_socket::{BACKLOG, Port, PortOptions};
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::{TcpListener, UnixListener, UnixSocket, UnixStream};

/// A bound socket. It listens only when it is served: until then, connections are refused immediately instead of
/// waiting for a member that is still starting.
#[derive(Debug)]
pub struct Listener {
    pub(super) socket: Socket,
    /// Whether connections use TLS.
    pub(super) tls: bool,
    pub(super) hosts: HostWhitelist,
    pub(super) memory: Option<(Arc<MemoryBudget>, Node)>,
    /// URL of the socket.
    pub url: String,
}

#[derive(Debug)]
pub(super) enum Socket {
    Tcp(Port),
    Unix(SocketFile, UnixListener),
}

/// Error of a listener.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// I/O error.
    #[error("can't listen on {url}: {source}")]
    Io {
        /// URL of the socket.
        url: String,
        /// The I/O error.
        source: io::Error,
    },
    /// The URL is invalid.
    #[error("can't listen on {url}: {reason}")]
    Url {
        /// The URL.
        url: String,
        /// Reason.
        reason: &'static str,
    },
}

impl Listener {
    /// Binds a socket for `http://host:port`, `https://host:port`, `unix://path` or `unixs://path`. Port 0 selects
    /// a free port.
    ///
    /// # Errors
    /// [`ListenError`].
    pub async fn bind(url: &str) -> Result<Listener, ListenError> {
        Listener::bind_among(url, &[]).await
    }

    /// Like [`bind`](Self::bind), for one of the URLs of a flag.
    ///
    /// # Errors
    /// [`ListenError`].
    pub async fn bind_among(url: &str, all: &[String]) -> Result<Listener, ListenError> {
        let io_error = |source| ListenError::Io { url: url.to_owned(), source };
        let hosts = HostWhitelist::default();

        if let Some((scheme @ ("unix" | "unixs"), path)) = url.split_once("://") {
            let socket = bind_unix(Path::new(path)).await.map_err(io_error)?;
            return Ok(Listener { socket, tls: scheme == "unixs", hosts, memory: None, url: url.to_owned() });
        }

        let invalid = |reason| ListenError::Url { url: url.to_owned(), reason };
        let (scheme, rest) = url.split_once("://").ok_or_else(|| invalid("it has no scheme"))?;
        let tls = match scheme {
            "http" => false,
            "https" => true,
            _ => return Err(invalid("it must begin with http://, https://, unix:// or unixs://")),
        };

        let authority = rest.trim_end_matches('/');
        if authority.contains('/') || authority.is_empty() {
            return Err(invalid("it must be only scheme, host and port"));
        }

        // As in etcd, only localhost or an IP address of this machine is allowed.
        let address: SocketAddr = match authority.strip_prefix("localhost:") {
            Some(port) => format!("127.0.0.1:{port}").parse(),
            None => authority.parse(),
        }
        .map_err(|_| invalid("its host must be an IP address or localhost, and it must have a port"))?;

        let port = bind_port(address, all).map_err(io_error)?;
        let address = port.address;
        Ok(Listener {
            socket: Socket::Tcp(port),
            tls,
            hosts,
            memory: None,
            url: format!("{scheme}://{address}"),
        })
    }

    /// Restricts plain HTTP requests to these host names, unless connections use TLS. Otherwise a web page could read
    /// responses through its own host name (DNS rebinding).
    #[must_use]
    pub fn with_host_whitelist(mut self, hosts: HostWhitelist) -> Listener {
        self.hosts = hosts;
        self
    }

    /// Charges connections and calls to `budget`. Only for clients: a member never rejects its peers. While
    /// `node` has authentication enabled, all connections of one user count as one client.
    #[must_use]
    pub fn with_memory_budget(mut self, budget: Arc<MemoryBudget>, node: Node) -> Listener {
        self.memory = Some((budget, node));
        self
    }

    /// Whether connections use TLS.
    pub fn uses_tls(&self) -> bool {
        self.tls
    }
}

/// Binds the address of one of `all` URLs. `0.0.0.0` leaves IPv6 to another URL with the same port, such as `http://[::1]:2379`.
///
/// # Errors
/// Those of the operating system.
pub fn bind_port(address: SocketAddr, all: &[String]) -> io::Result<Port> {
    let end_with_ipv6 = format!("]:{}", address.port());
    let leaves_ipv6 =
        address.is_ipv4() && all.iter().any(|url| url.trim_end_matches('/').ends_with(&end_with_ipv6));
    Port::bind(address, PortOptions { leaves_ipv6, ..PortOptions::default() })
}

impl Socket {
    /// Starts listening.
    pub(super) fn listen(self) -> io::Result<Listening> {
        Ok(match self {
            Socket::Tcp(port) => Listening::Tcp(port.listen()?),
            Socket::Unix(file, socket) => Listening::Unix(file, socket),
        })
    }
}

/// A listening socket.
#[derive(Debug)]
pub(super) enum Listening {
    Tcp(TcpListener),
    /// A Unix socket and its file.
    Unix(#[expect(dead_code, reason = "removes the file on drop")] SocketFile, UnixListener),
}

/// Binds a Unix socket that only this user can connect to. Replaces the socket file of a process that no longer exists,
/// but not one that is in use.
async fn bind_unix(path: &Path) -> io::Result<Socket> {
    match std::fs::symlink_metadata(path) {
        Ok(metadata) if metadata.file_type().is_socket() => remove_stale(path).await?,
        Ok(_) => {
            return Err(io::Error::new(
                io::ErrorKind::AlreadyExists,
                "a file with this name exists and is not a socket",
            ));
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }

    // Nobody can connect before it listens, so the umask does not matter.
    let socket = UnixSocket::new_stream()?;
    socket.bind(path)?;
    let file = SocketFile { path: path.to_owned(), inode: inode(path)? };
    std::fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
    Ok(Socket::Unix(file, socket.listen(BACKLOG)?))
}

/// Removes a socket file that is not in use.
async fn remove_stale(path: &Path) -> io::Result<()> {
    let in_use = || io::Error::new(io::ErrorKind::AddrInUse, "another process listens on this socket");
    match UnixStream::connect(path).await.map_err(|error| (error.kind(), error)) {
        Err((io::ErrorKind::ConnectionRefused, _)) => std::fs::remove_file(path),
        Err((io::ErrorKind::NotFound, _)) => Ok(()),
        // The backlog of the socket is full.
        Ok(_) | Err((io::ErrorKind::WouldBlock, _)) => Err(in_use()),
        Err((_, error)) => Err(error),
    }
}

/// File of a Unix socket, removed on drop. It must be dropped before the socket: while that exists, nobody replaces the
/// file, and its inode is not reused.
#[derive(Debug)]
pub(super) struct SocketFile {
    path: PathBuf,
    inode: Inode,
}

/// Device and inode number.
type Inode = (u64, u64);

fn inode(path: &Path) -> io::Result<Inode> {
    std::fs::symlink_metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        // The file may have been removed and replaced by that of another process.
        if inode(&self.path).is_ok_and(|current| current == self.inode)
            && let Err(error) = std::fs::remove_file(&self.path)
        {
            tracing::warn!(%error, path = %self.path.display(), "can't remove the socket file");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_bound_port_is_reserved_before_listening() {
        let bound = Listener::bind("http://127.0.0.1:0").await.unwrap();
        let address = bound.url.trim_start_matches("http://").to_owned();
        let error = std::net::TcpListener::bind(&address).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);

        let Listening::Tcp(listening) = bound.socket.listen().unwrap() else {
            panic!("expected a TCP socket")
        };
        let client = std::net::TcpStream::connect(&address).unwrap();

        // The server closes the connection first, so the port stays in TIME_WAIT.
        drop((listening.accept().await.unwrap(), listening));
        drop(client);

        let url = format!("http://{address}");
        Listener::bind(&url).await.expect("a new process can bind it immediately");
    }

    #[tokio::test]
    async fn does_not_replace_a_unix_socket_in_use() {
        let directory = std::env::temp_dir().join(format!("pintle-listener-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();
        let path = directory.join("etcd.sock");
        let url = format!("unix://{}", path.display());

        // Left by a killed process.
        drop(std::os::unix::net::UnixListener::bind(&path).unwrap());
        let running = Listener::bind(&url).await.unwrap();

        let error = Listener::bind(&url).await.unwrap_err().to_string();
        assert!(error.contains("another process listens on this socket"), "{error}");
        UnixStream::connect(&path).await.expect("the first socket is still reachable");

        // The file is removed, and another process creates its own with the same name. That one must stay.
        std::fs::remove_file(&path).unwrap();
        let other = Listener::bind(&url).await.unwrap();
        drop(running);
        UnixStream::connect(&path).await.expect("the other socket is still reachable");

        drop(other);
        assert!(!path.exists());
        std::fs::remove_dir_all(&directory).unwrap();
    }
}
