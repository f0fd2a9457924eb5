//! The physical limit of a fan-out: a thread that only encrypts the bytes of the events, and writes them to the same
//! number of connections, with one write for each.

use crate::failure::Failure;
use crate::fanout::Fanout;
use pintle_launcher::pki::{self, Credentials};
use rustix::time::{ClockId, clock_gettime};
use rustls::crypto::aws_lc_rs::{cipher_suite, default_provider};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig, ServerConnection, StreamOwned};
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

/// Size of the header of an HTTP/2 frame.
const FRAME_HEADER: usize = 9;

/// Returns the CPU time for an event of `event_size` bytes and one watcher, in microseconds.
pub(super) async fn measure(
    load: &Fanout,
    event_size: usize,
    credentials: &Credentials,
) -> Result<f64, Failure> {
    let config = server_config(credentials)?;
    let listener = TcpListener::bind("127.0.0.1:0")?;

    let connector = TlsConnector::from(client_config(credentials)?);
    let mut readers = JoinSet::new();
    for _ in 0..load.connections {
        readers.spawn(read(listener.local_addr()?, connector.clone()));
    }

    let load = load.clone();
    let writer = spawn_blocking(move || write(&listener, &config, &load, event_size));
    while let Some(result) = readers.join_next().await {
        result.map_err(io::Error::other)??;
    }
    Ok(writer.await.map_err(io::Error::other)??)
}

fn write(
    listener: &TcpListener,
    config: &Arc<ServerConfig>,
    load: &Fanout,
    event_size: usize,
) -> io::Result<f64> {
    let streams = (0..load.connections).map(|_| handshake(listener.accept()?.0, config));
    let mut streams = streams.collect::<io::Result<Vec<_>>>()?;

    let watchers_each = load.all_watchers.div_ceil(load.connections);
    let frames = vec![b'x'; watchers_each * (FRAME_HEADER + event_size)];
    let writes = load.writes();

    let start = Instant::now();
    let cpu_before = cpu_seconds(ClockId::ThreadCPUTime);
    for number in 0..writes {
        let due = start + Duration::from_secs_f64(number as f64 / load.rate);
        std::thread::sleep(due.saturating_duration_since(Instant::now()));

        for stream in &mut streams {
            stream.write_all(&frames)?;
        }
    }
    let cpu = cpu_seconds(ClockId::ThreadCPUTime) - cpu_before;

    for stream in &mut streams {
        stream.conn.send_close_notify();
        stream.flush()?;
    }
    Ok(cpu * 1e6 / writes as f64 / (watchers_each * load.connections) as f64)
}

pub(super) fn handshake(
    mut socket: TcpStream,
    config: &Arc<ServerConfig>,
) -> io::Result<StreamOwned<ServerConnection, TcpStream>> {
    socket.set_nodelay(true)?;

    let mut connection = ServerConnection::new(Arc::clone(config)).map_err(io::Error::other)?;
    connection.set_buffer_limit(None);
    connection.complete_io(&mut socket)?;
    Ok(StreamOwned::new(connection, socket))
}

pub(super) fn cpu_seconds(clock: ClockId) -> f64 {
    let time = clock_gettime(clock);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

pub(super) fn server_config(credentials: &Credentials) -> io::Result<Arc<ServerConfig>> {
    let mut provider = default_provider();
    provider.cipher_suites = vec![cipher_suite::TLS13_AES_128_GCM_SHA256];

    let mut config = credentials.server_config_with(provider)?;
    // A peer that never reads them would reset its connection at the end.
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

pub(super) fn client_config(credentials: &Credentials) -> io::Result<Arc<ClientConfig>> {
    Ok(Arc::new(pki::client_config(&credentials.certificate, None)?))
}

async fn read(address: SocketAddr, connector: TlsConnector) -> io::Result<()> {
    let socket = tokio::net::TcpStream::connect(address).await?;
    let mut stream = connector.connect(ServerName::from(address.ip()), socket).await?;

    let mut buffer = vec![0; 16 << 10];
    while stream.read(&mut buffer).await? > 0 {}
    Ok(())
}
