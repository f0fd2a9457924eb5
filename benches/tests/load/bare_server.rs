//! Tests of the processes with which `pintle-load compare` measures its limit. The test is their client.

use super::RUN_MAX;
use pintle_launcher::pki::{Subject, client_config};
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, StreamOwned};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::Arc;
use tokio::process::{Child, Command};
use tokio::time::timeout;

type Stream = StreamOwned<ClientConnection, TcpStream>;

/// Starts three members and two API servers.
fn start(access: &str, directory: &Path) -> (Child, Stream) {
    let credentials = Subject::hosts(&["127.0.0.1"]).self_signed();

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(RUN_MAX)).unwrap();

    let process = Command::new(env!("CARGO_BIN_EXE_pintle-load"))
        .args(["bare-server", "apiserver", access, "3", "2"])
        .env("BARE_SERVER_CERTIFICATE", &credentials.certificate)
        .env("BARE_SERVER_KEY", &credentials.key)
        .env("TMPDIR", directory)
        .stdin(OwnedFd::from(listener.accept().unwrap().0))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let config = client_config(&credentials.certificate, None).unwrap();
    let connection = ClientConnection::new(Arc::new(config), ServerName::from(address.ip())).unwrap();
    (process, StreamOwned::new(connection, socket))
}

/// Closes the connection, as a kill of the client does. All processes share the standard error, so this waits for all.
async fn close(process: Child, stream: Stream) -> Output {
    drop(stream);
    timeout(RUN_MAX, process.wait_with_output()).await.unwrap().unwrap()
}

#[tokio::test]
async fn processes_respond_and_report_their_cpu_time() {
    let directory = tempfile::tempdir().unwrap();

    for (access, request_size) in [("read", 64), ("write", 2048)] {
        let (process, mut stream) = start(access, directory.path());
        let mut buffer = [0; 2048];
        for _ in 0..3 {
            stream.write_all(&buffer[..request_size]).unwrap();
            stream.read_exact(&mut buffer).unwrap();
        }

        let output = close(process, stream).await;
        assert!(output.status.success(), "{access}: {output:?}");
        let seconds: f64 = String::from_utf8_lossy(&output.stdout).trim().parse().unwrap();
        assert!(seconds > 0.0, "{access}");
    }
}

#[tokio::test]
async fn processes_end_and_leave_no_files_if_the_client_ends_during_their_start() {
    let directory = tempfile::tempdir().unwrap();
    let (process, stream) = start("write", directory.path());

    let output = close(process, stream).await;
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
}
