//! TLS with etcd: client certificates, and reloaded files.

use std::path::Path;
use std::time::Duration;

use pintle_storage::Storage;
use pintle_storage::etcd::{Etcd, Options, TlsFiles};
use pintle_testkit::eventually;
use pintle_testkit::pki::{Authority, Subject, replace_file};

use super::server::{Server, free_url, new_directory, version_or_skip};
use crate::new_client;

/// Writes a server and client certificate for `127.0.0.1`, and its key.
fn issue(authority: &Authority, directory: &Path, name: &str) {
    authority.issue(Subject::hosts(&["127.0.0.1"])).write(directory, name);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_certificates_are_required_and_reloaded() {
    let Some(_) = version_or_skip() else { return };
    let authority = Authority::generate();
    let server = start(&authority);

    let temporary = new_directory();
    let directory = temporary.path();
    replace_file(&directory.join("ca.crt"), &authority.pem());
    issue(&authority, directory, "client");
    let client = server.client(Options { tls: files(directory, true), ..server.options() }).await;
    assert!(client.revision().await.is_ok());

    // Calls are retried until the timeout, as the certificate may be replaced.
    let short_timeout = Options { call_timeout: Duration::from_secs(1), ..server.options() };
    let nobody = new_client(Options { tls: files(directory, false), ..short_timeout.clone() });
    let error = nobody.revision().await.expect_err("the client has no certificate");
    assert!(error.may_retry(), "{error:?}");

    // Replace the certificate by a valid one while the client retries.
    issue(&Authority::generate(), directory, "client");
    let stranger = new_client(Options { tls: files(directory, true), ..short_timeout });
    assert!(stranger.revision().await.is_err());
    issue(&authority, directory, "client");
    eventually!(stranger.revision().await).await;
}

#[tokio::test]
async fn invalid_tls_files_are_rejected_at_start() {
    let temporary = new_directory();
    let directory = temporary.path();
    let options = |tls| Options { tls, ..Options::new(["https://127.0.0.1:1"]) };

    let missing = Etcd::new(options(files(directory, true))).expect_err("there is no file");
    assert!(missing.to_string().contains("ca.crt"), "{missing}");

    replace_file(&directory.join("ca.crt"), "this is no PEM");
    let empty = Etcd::new(options(files(directory, false))).expect_err("there is no certificate");
    assert!(empty.to_string().ends_with("ca.crt: the file contains no certificate"), "{empty}");

    let half = TlsFiles { certificate: Some(directory.join("client.crt").into()), ..TlsFiles::default() };
    assert!(Etcd::new(options(half)).is_err());
}

/// Starts a member that requires client certificates of this authority.
fn start(authority: &Authority) -> Server {
    let directory = new_directory();
    replace_file(&directory.path().join("ca.crt"), &authority.pem());
    issue(authority, directory.path(), "server");

    let url = free_url("https");
    let flags = [
        "--cert-file=server.crt",
        "--key-file=server.key",
        "--client-cert-auth=true",
        "--trusted-ca-file=ca.crt",
    ];
    Server::start_in(directory, &url, &url, &flags)
}

fn files(directory: &Path, has_certificate: bool) -> TlsFiles {
    let mut files = TlsFiles { ca: Some(directory.join("ca.crt").into()), ..TlsFiles::default() };
    if has_certificate {
        files.certificate = Some(directory.join("client.crt").into());
        files.key = Some(directory.join("client.key").into());
    }
    files
}
