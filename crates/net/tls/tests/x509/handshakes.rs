//! Handshakes between server and client: unusual certificates, reloaded files, and errors.

use crate::generate::{ANY, CLIENT, Identity, SERVER, Template, pem, tlv};
use pintle_tls::{
    AllowedClients, ClientAuth, ClientFiles, ClientTls, DefaultTrust, Pem, ServerFiles, ServerTls, TrustError,
};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio_rustls::TlsAcceptor;

/// Paths of a certificate and its private key.
struct KeyPair {
    certificate: PathBuf,
    key: PathBuf,
}

/// A CA, and a temporary directory with its files and those that it issues.
struct Pki {
    directory: TempDir,
    ca: Identity,
}

impl Pki {
    fn new() -> Pki {
        let pki = Pki { directory: TempDir::new().unwrap(), ca: Identity::new("ca") };
        pki.issue("ca", &pki.ca, &long_lived(Template::authority()));
        pki
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        std::fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    /// Writes `NAME.crt` and `NAME.key`.
    fn issue(&self, name: &str, identity: &Identity, template: &Template) -> KeyPair {
        let certificate = pem("CERTIFICATE", &identity.signed_by(&self.ca, template));
        KeyPair {
            certificate: self.write(&format!("{name}.crt"), &certificate),
            key: self.write(&format!("{name}.key"), &identity.key_pem()),
        }
    }

    fn server_files(&self, pair: &KeyPair) -> ServerFiles {
        ServerFiles {
            certificate: pair.certificate.clone(),
            key: pair.key.clone(),
            client_ca: Some(self.path("ca.crt")),
            ..ServerFiles::default()
        }
    }

    fn client_files(&self, pair: Option<&KeyPair>) -> ClientFiles {
        ClientFiles {
            ca: Some(self.path("ca.crt").into()),
            certificate: pair.map(|pair| pair.certificate.clone().into()),
            key: pair.map(|pair| pair.key.clone().into()),
        }
    }

    fn server(&self, pair: &KeyPair) -> ServerTls {
        ServerTls::load(self.server_files(pair)).unwrap()
    }

    fn client(&self, pair: Option<&KeyPair>) -> ClientTls {
        ClientTls::load(self.client_files(pair), DefaultTrust::SystemRoots, "h2").unwrap()
    }
}

/// Valid whenever the tests run, as handshakes use the system clock.
fn long_lived(template: Template) -> Template {
    Template { valid: (-1_500_000_000, 5_000_000_000), ..template }
}

/// For the host `server`, and for clients.
fn server_and_client() -> Template {
    long_lived(Template { names: &["server"], usages: &[SERVER, CLIENT], ..Template::client() })
}

/// Connects and echoes one byte. The client only knows after that whether the server accepted its certificate.
async fn connect_and_echo(server: &ServerTls, client: &ClientTls) -> io::Result<()> {
    let (near, far) = duplex(1 << 16);
    let acceptor = TlsAcceptor::from(server.current().await);

    let server_side = async {
        let mut stream = acceptor.accept(far).await?;
        let byte = stream.read_u8().await?;
        stream.write_u8(byte).await?;
        stream.shutdown().await
    };
    let client_side = async {
        let mut stream = client.connect("server", near).await?;
        stream.write_u8(7).await?;
        stream.flush().await?;
        stream.read_u8().await.map(|_byte| ())
    };

    let (server_result, client_result) = tokio::join!(server_side, client_side);
    client_result.and(server_result)
}

#[tokio::test]
async fn unusual_certificates_work_for_servers_and_clients() {
    let pki = Pki::new();
    for (case, identity, template) in [
        ("ordinary", Identity::new("server"), server_and_client()),
        ("any", Identity::new("server"), Template { usages: &[ANY], ..server_and_client() }),
        (
            "CA:TRUE",
            Identity::new("server"),
            Template { authority: Some((true, None)), ..server_and_client() },
        ),
        ("RSA 1024", Identity::with_small_rsa("server"), server_and_client()),
    ] {
        let pair = pki.issue("server", &identity, &template);
        let result = connect_and_echo(&pki.server(&pair), &pki.client(Some(&pair))).await;
        assert!(result.is_ok(), "{case}: {result:?}");
    }

    // It has no subject alternative names, so clients that verify names reject it as a server certificate.
    let old = pki.issue("old", &Identity::new("server"), &long_lived(Template::version_1()));
    let files = ClientFiles { ca: None, ..pki.client_files(Some(&old)) };
    let without_verification = ClientTls::load(files, DefaultTrust::SkipVerify, "h2").unwrap();
    connect_and_echo(&pki.server(&old), &without_verification).await.unwrap();
}

#[tokio::test]
async fn only_storage_accepts_flaws_in_unused_parts_of_certificates() {
    let pki = Pki::new();
    let repeated_policy = tlv(0x30, &tlv(0x30, &tlv(6, &[0x2a, 3])).repeat(2));
    let flawed = Template { others: vec![(32, false, repeated_policy)], ..server_and_client() };
    let good = pki.issue("good", &Identity::new("server"), &server_and_client());
    let flawed = pki.issue("flawed", &Identity::new("server"), &flawed);

    let member = pki.server(&flawed);
    let storage_client = ClientTls::load_for_storage(pki.client_files(Some(&flawed))).unwrap();
    connect_and_echo(&member, &storage_client).await.unwrap();

    let error = connect_and_echo(&member, &pki.client(Some(&good))).await.unwrap_err();
    assert!(error.to_string().ends_with("x509: invalid certificate policies"), "{error}");

    let files = ServerFiles { client_auth: ClientAuth::Request, ..pki.server_files(&good) };
    let api_server = ServerTls::load(files).unwrap();
    connect_and_echo(&api_server, &pki.client(Some(&good))).await.unwrap();
    assert!(connect_and_echo(&api_server, &pki.client(Some(&flawed))).await.is_err());
}

#[tokio::test]
async fn damaged_blocks_and_wrong_labels_do_not_prevent_connections() {
    let pki = Pki::new();
    let pair = pki.issue("server", &Identity::new("server"), &server_and_client());
    for path in [&pki.path("ca.crt"), &pair.certificate, &pair.key] {
        let text = std::fs::read_to_string(path).unwrap().replace("PRIVATE KEY", "RSA PRIVATE KEY");
        let cut = &text[..100];
        std::fs::write(path, format!("{cut}\n{text}{cut}")).unwrap();
    }

    connect_and_echo(&pki.server(&pair), &pki.client(Some(&pair))).await.unwrap();
}

#[tokio::test]
async fn invalid_certificate_is_only_skipped_in_bundles_for_servers() {
    let pki = Pki::new();
    let ca = KeyPair { certificate: pki.path("ca.crt"), key: pki.path("ca.key") };
    let text = pem("CERTIFICATE", b"abc") + &std::fs::read_to_string(&ca.certificate).unwrap();
    let bundle = pki.write("bundle.crt", &text);

    for source in [Pem::File(bundle.clone()), Pem::CaBundle(text.into())] {
        let files = ClientFiles { ca: Some(source), ..ClientFiles::default() };
        assert!(ClientTls::load(files, DefaultTrust::SystemRoots, "h2").is_ok());
    }

    let files = ServerFiles { client_ca: Some(bundle), ..pki.server_files(&ca) };
    let error = ServerTls::load(files).unwrap_err().to_string();
    assert!(error.ends_with("bundle.crt: x509: malformed certificate"), "{error}");
}

#[tokio::test]
async fn errors_match_go() {
    let pki = Pki::new();
    let other = Pki { ca: Identity::new("other"), ..Pki::new() };
    let identity = Identity::new("server");
    let good = pki.issue("good", &identity, &server_and_client());
    let expired = Template { valid: (-1_500_000_000, -1_000_000_000), ..server_and_client() };
    let expired = pki.issue("expired", &identity, &expired);
    let untrusted = other.issue("untrusted", &identity, &server_and_client());

    for (pair, text, trust_error) in [
        (&expired, "x509: certificate has expired or is not yet valid: current time ", None),
        (&untrusted, "x509: certificate signed by unknown authority", Some(TrustError::UntrustedPeer)),
    ] {
        let error = connect_and_echo(&pki.server(pair), &pki.client(Some(&good))).await.unwrap_err();
        assert!(
            error.to_string().starts_with(&format!("tls: failed to verify certificate: {text}")),
            "{error}"
        );
        assert_eq!(TrustError::of(&error), trust_error);
    }

    for (pair, alert, trust_error) in [
        (None, "certificate required", Some(TrustError::CertificateRequired)),
        (Some(&expired), "expired certificate", None),
        (Some(&untrusted), "unknown certificate authority", Some(TrustError::UntrustedByPeer)),
    ] {
        let error = connect_and_echo(&pki.server(&good), &pki.client(pair)).await.unwrap_err();
        assert_eq!(pintle_tls::tls_error_text(&error), Some(format!("remote error: tls: {alert}")));
        assert_eq!(TrustError::of(&error), trust_error);
    }

    let (near, mut far) = duplex(1 << 16);
    far.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\n").await.unwrap();
    let error = pki.client(None).connect("server", near).await.unwrap_err();
    assert_eq!(error.to_string(), "http: server gave HTTP response to HTTPS client");
}

#[tokio::test]
async fn client_certificates_are_restricted_by_name() {
    let pki = Pki::new();
    let pair = pki.issue("server", &Identity::new("member"), &server_and_client());

    for (allowed, is_accepted) in [
        (AllowedClients::CommonNames(vec!["somebody".to_owned(), "member".to_owned()]), true),
        (AllowedClients::CommonNames(vec!["somebody".to_owned()]), false),
        (AllowedClients::Hosts(vec!["server".to_owned()]), true),
        (AllowedClients::Hosts(vec!["member".to_owned()]), false),
        (AllowedClients::AnyHost, true),
    ] {
        let files = ServerFiles { allowed: allowed.clone(), ..pki.server_files(&pair) };
        let result = connect_and_echo(&ServerTls::load(files).unwrap(), &pki.client(Some(&pair))).await;
        assert_eq!(result.is_ok(), is_accepted, "{allowed:?}: {result:?}");
    }
}

#[tokio::test]
async fn certificate_that_names_no_host_can_be_excluded() {
    let pki = Pki::new();
    let member = pki.issue("server", &Identity::new("member"), &server_and_client());
    let user = pki.issue("user", &Identity::new("user"), &Template { names: &[], ..server_and_client() });

    for (allowed, is_accepted) in [(AllowedClients::Any, true), (AllowedClients::AnyHost, false)] {
        let files = ServerFiles { allowed, ..pki.server_files(&member) };
        let result = connect_and_echo(&ServerTls::load(files).unwrap(), &pki.client(Some(&user))).await;
        assert_eq!(result.is_ok(), is_accepted, "{result:?}");
    }
}

#[tokio::test]
async fn changed_files_are_reloaded_if_valid() {
    let mut pki = Pki::new();
    let pair = pki.issue("server", &Identity::new("server"), &server_and_client());
    let files = ServerFiles { client_auth: ClientAuth::Request, ..pki.server_files(&pair) };
    let server = ServerTls::load(files).unwrap();
    let client = pki.client(None);
    connect_and_echo(&server, &client).await.unwrap();

    let config = server.current().await;
    let authorities = server.authorities().unwrap();
    tokio::time::pause();
    let second = Duration::from_secs(1);

    // Write a certificate of a new CA with the previous private key, and a truncated CA file.
    pki.ca = Identity::new("ca");
    let old_key = std::fs::read_to_string(&pair.key).unwrap();
    pki.issue("server", &Identity::new("server"), &server_and_client());
    pki.write("server.key", &old_key);
    pki.write("ca.crt", "-----BEGIN CERTIFICATE-----\n");
    tokio::time::advance(second).await;
    assert!(Arc::ptr_eq(&config, &server.current().await), "the last valid files are kept");

    pki.issue("server", &Identity::new("server"), &server_and_client());
    pki.issue("ca", &pki.ca, &long_lived(Template::authority()));
    tokio::time::advance(second).await;
    connect_and_echo(&server, &client).await.unwrap();
    assert!(!Arc::ptr_eq(&authorities, &server.authorities().unwrap()));
}
