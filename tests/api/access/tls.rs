//! Certificates by server name, TLS versions and cipher suites, and the rotation of the serving certificate and of
//! the client CA while the server runs.

use pintle_testkit::eventually;
use pintle_tests::{Apiserver, Connection, Directory, MEMORY, Protocol, issue};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CipherSuite, ClientConfig, ProtocolVersion, RootCertStore, SupportedProtocolVersion};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Time limit for the server to load changed files.
const RELOAD_MAX: Duration = Duration::from_secs(30);

/// Result of a handshake: certificate, version and cipher suite of the server.
type Chosen = (CertificateDer<'static>, ProtocolVersion, CipherSuite);

/// Connects with this name, or without one if it is an address.
async fn handshake(
    server: &Apiserver,
    trusted: &Path,
    name: &str,
    versions: &[&'static SupportedProtocolVersion],
) -> io::Result<Chosen> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(trusted).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder = ClientConfig::builder_with_provider(provider).with_protocol_versions(versions).unwrap();
    let config = builder.with_root_certificates(roots).with_no_client_auth();

    let tcp = TcpStream::connect(server.address()).await?;
    let name = ServerName::try_from(name.to_owned()).unwrap();
    let tls = TlsConnector::from(Arc::new(config)).connect(name, tcp).await?;

    let connection = tls.get_ref().1;
    Ok((
        connection.peer_certificates().unwrap()[0].clone(),
        connection.protocol_version().unwrap(),
        connection.negotiated_cipher_suite().unwrap().suite(),
    ))
}

#[tokio::test]
async fn certificate_is_chosen_by_the_server_name() {
    let directory = Directory::new();
    issue(directory.path(), &["main", "a", "b", "c"]);
    let file = |name: &str| directory.path().join(name).display().to_string();
    let pair = |name: &str| format!("{},{}", file(&format!("{name}.crt")), file(&format!("{name}.key")));
    let flags = [
        directory.flag("--tls-cert-file", "main.crt"),
        directory.flag("--tls-private-key-file", "main.key"),
        format!("--tls-sni-cert-key={}", pair("a")),
        format!("--tls-sni-cert-key={}:127.0.0.1,c.local", pair("b")),
        format!("--tls-sni-cert-key={}", pair("c")),
    ];
    let server = Apiserver::start(&[&[MEMORY], &flags.each_ref().map(String::as_str)[..]].concat());

    let trusted = directory.path().join("ca.crt");
    let certificate_of =
        |name: &str| CertificateDer::from_pem_file(directory.path().join(format!("{name}.crt"))).unwrap();
    for (name, certificate) in
        [("main.local", "main"), ("a.local", "a"), ("A.local", "a"), ("127.0.0.1", "b")]
    {
        let chosen = handshake(&server, &trusted, name, rustls::ALL_VERSIONS).await.unwrap();
        assert_eq!(chosen.0, certificate_of(certificate), "{name}");
    }

    // The names of the flag have precedence over those of certificates.
    let wrong = handshake(&server, &trusted, "c.local", rustls::ALL_VERSIONS).await.unwrap_err();
    assert!(wrong.to_string().contains("not valid for name"), "{wrong}");
    server.stop().await;
}

#[tokio::test]
async fn versions_and_cipher_suites_are_limited() {
    let old = &[&rustls::version::TLS12][..];
    let new = &[&rustls::version::TLS13][..];
    let directory = Directory::new();
    issue(directory.path(), &["main"]);
    let files =
        [directory.flag("--tls-cert-file", "main.crt"), directory.flag("--tls-private-key-file", "main.key")];
    let trusted = directory.path().join("ca.crt");
    let start = |flag: &'static str| Apiserver::start(&[MEMORY, &files[0], &files[1], flag]);

    let server = start("--tls-min-version=VersionTLS13");
    assert!(handshake(&server, &trusted, "main.local", old).await.is_err());
    assert_eq!(handshake(&server, &trusted, "main.local", new).await.unwrap().1, ProtocolVersion::TLSv1_3);

    let server = start("--tls-cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    let chosen = handshake(&server, &trusted, "main.local", old).await.unwrap();
    assert_eq!(chosen.2, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256);

    let server = start("--tls-cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256");
    let with_rsa_suite = handshake(&server, &trusted, "main.local", old).await;
    assert!(with_rsa_suite.is_err(), "the certificate has an ECDSA key");
    assert!(handshake(&server, &trusted, "main.local", new).await.is_ok());
}

/// Two directories, each with a CA and the certificates `server` and `client` signed by it, with their keys.
fn authorities() -> [Directory; 2] {
    [0, 1].map(|_| {
        let directory = Directory::new();
        issue(directory.path(), &["server", "client"]);
        directory
    })
}

fn start(files: &Directory) -> Apiserver {
    let certificate = files.flag("--tls-cert-file", "server.crt");
    let key = files.flag("--tls-private-key-file", "server.key");
    Apiserver::start(&[MEMORY, &certificate, &key, &files.flag("--client-ca-file", "ca.crt")])
}

fn copy(from: &Directory, to: &Directory, names: &[&str]) {
    for name in names {
        std::fs::copy(from.path().join(name), to.path().join(name)).unwrap();
    }
}

#[tokio::test]
async fn serving_certificate_is_reloaded_without_a_restart() {
    let [used, next] = authorities();
    let server = start(&used);
    let old = used.path().join("trusted.crt");
    let new = next.path().join("ca.crt");
    std::fs::copy(used.path().join("ca.crt"), &old).unwrap();
    assert!(Connection::to(server.address(), &old, Protocol::H1).await.is_ok());
    assert!(Connection::to(server.address(), &new, Protocol::H1).await.is_err());

    copy(&next, &used, &["server.crt", "server.key"]);
    eventually!(within = RELOAD_MAX, Connection::to(server.address(), &new, Protocol::H1).await.is_ok())
        .await;
    assert!(Connection::to(server.address(), &old, Protocol::H1).await.is_err());
    server.stop().await;
}

#[tokio::test]
async fn client_ca_rotation_rejects_old_certificates_on_open_connections() {
    let [used, next] = authorities();
    let server = start(&used);
    let trusted = used.path().join("trusted.crt");
    std::fs::copy(used.path().join("ca.crt"), &trusted).unwrap();

    for protocol in Protocol::ALL {
        std::fs::copy(&trusted, used.path().join("ca.crt")).unwrap();
        let certificate = used.path().join("client.crt");
        let mut client = eventually!(within = RELOAD_MAX, {
            let mut client = server.connect_with(&trusted, &certificate, protocol).await;
            let status = client.get("/version", &[]).await.status;
            if status == 200 { Ok(client) } else { Err(status) }
        })
        .await;

        copy(&next, &used, &["ca.crt"]);
        eventually!(within = RELOAD_MAX, client.get("/version", &[]).await.status == 401).await;
    }
    server.stop().await;
}
