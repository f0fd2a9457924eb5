//! TLS with etcd: client certificates, and reloaded files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options, TlsFiles};
use pintle_testkit::eventually;
use pintle_testkit::pki::{Authority, Subject};

use super::server::{Server, free_url, new_directory, version};

/// Writes a server and client certificate for `127.0.0.1`, and its key.
fn issue(authority: &Authority, directory: &Path, name: &str) {
    authority.issue(Subject::hosts(&["127.0.0.1"])).write(directory, name);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_certificates_are_required_and_reloaded() {
    if let Err(reason) = version() {
        return pintle_skip::skip(reason);
    }
    let authority = Authority::generate();
    let strange = Authority::generate();
    let directory = new_directory();
    write(&directory.join("ca.crt"), &authority.pem());
    issue(&authority, &directory, "server");
    let server = start(&directory);
    let mine = new_directory();
    write(&mine.join("ca.crt"), &authority.pem());

    issue(&authority, &mine, "client");
    let client = server.client(Options { tls: files(&mine, true), ..server.options() }).await;
    assert!(client.revision().await.is_ok());

    // Calls are retried until the timeout, as the certificate may be replaced.
    let short_timeout = Options { call_timeout: Duration::from_secs(1), ..server.options() };
    let nobody = Etcd::new(Options { tls: files(&mine, false), ..short_timeout.clone() })
        .expect("the files are valid");
    let error = nobody.revision().await.expect_err("the client has no certificate");
    assert!(error.may_retry(), "{error:?}");

    // Replace the certificate by a valid one while the client retries.
    issue(&strange, &mine, "client");
    let stranger =
        Etcd::new(Options { tls: files(&mine, true), ..short_timeout }).expect("the files are valid");
    assert!(stranger.revision().await.is_err());
    issue(&authority, &mine, "client");
    eventually!(stranger.revision().await).await;
    std::fs::remove_dir_all(mine).expect("the directory can be removed");
}

#[tokio::test]
async fn invalid_tls_files_are_rejected_at_start() {
    let directory = new_directory();
    let options = |tls| Options { tls, ..Options::new(["https://127.0.0.1:1"]) };
    let missing = Etcd::new(options(files(&directory, true))).expect_err("there is no file");
    assert!(missing.to_string().contains("ca.crt"), "{missing}");
    write(&directory.join("ca.crt"), "this is no PEM");
    let empty = Etcd::new(options(files(&directory, false))).expect_err("there is no certificate");
    assert!(empty.to_string().ends_with("ca.crt: the file contains no certificate"), "{empty}");
    let half = TlsFiles { certificate: Some(directory.join("client.crt").into()), ..TlsFiles::default() };
    assert!(Etcd::new(options(half)).is_err());
    std::fs::remove_dir_all(directory).expect("the directory can be removed");
}

fn start(directory: &Path) -> Server {
    let url = free_url("https");
    let flags = [
        "--cert-file=server.crt",
        "--key-file=server.key",
        "--client-cert-auth=true",
        "--trusted-ca-file=ca.crt",
    ];
    Server::start_in(directory.to_owned(), &url, &url, &flags)
}

fn files(directory: &Path, certificate: bool) -> TlsFiles {
    let file = |name: &str| certificate.then(|| directory.join(name).into());
    TlsFiles {
        ca: Some(directory.join("ca.crt").into()),
        certificate: file("client.crt"),
        key: file("client.key"),
    }
}

fn write(path: &PathBuf, text: &str) {
    std::fs::write(path, text).expect("the directory can be written");
}
