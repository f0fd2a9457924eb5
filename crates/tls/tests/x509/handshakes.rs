//! Handshakes between server and client: unusual certificates, reloaded files, and errors.

use crate::generate::{CLIENT, Identity, SERVER, Template, pem, tlv};
use pintle_tls::{
    AllowedClients, ClientAuth, ClientFiles, ClientTls, DefaultTrust, Pem, ServerFiles, ServerTls,
};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio_rustls::TlsAcceptor;

/// Temporary directory of a test.
struct Directory(PathBuf);

impl Directory {
    fn new() -> Directory {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let count = COUNT.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(format!("pintle-tls-{}-{count}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        Directory(path)
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        std::fs::write(self.0.join(name), text).unwrap();
        self.0.join(name)
    }

    /// Writes a certificate and its private key.
    fn issue(
        &self,
        name: &str,
        identity: &Identity,
        issuer: &Identity,
        template: &Template,
    ) -> (PathBuf, PathBuf) {
        let certificate = pem("CERTIFICATE", &identity.signed_by(issuer, template));
        (
            self.write(&format!("{name}.crt"), &certificate),
            self.write(&format!("{name}.key"), &identity.key_pem()),
        )
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Valid whenever the tests run, as handshakes use the system clock.
fn long_lived(template: Template) -> Template {
    Template { valid: (-1_500_000_000, 5_000_000_000), ..template }
}

fn for_server(template: Template) -> Template {
    long_lived(Template { names: &["server"], ..template })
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
    let (served, asked) = tokio::join!(server_side, client_side);
    asked.and(served)
}

fn client(directory: &Directory, pair: Option<&(PathBuf, PathBuf)>) -> ClientTls {
    let (certificate, key) = pair.cloned().map(|(certificate, key)| (certificate.into(), key.into())).unzip();
    let files = ClientFiles { ca: Some(directory.0.join("ca.crt").into()), certificate, key };
    ClientTls::load(files, DefaultTrust::SystemRoots, "h2").unwrap()
}

fn server((certificate, key): (PathBuf, PathBuf), client_ca: &Path) -> ServerTls {
    let files =
        ServerFiles { certificate, key, client_ca: Some(client_ca.to_owned()), ..ServerFiles::default() };
    ServerTls::load(files).unwrap()
}

#[tokio::test]
async fn unusual_certificates_work_for_servers_and_clients() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let any = Template { usages: &[crate::generate::ANY], ..Template::client() };
    let authority =
        Template { authority: Some((true, None)), usages: &[SERVER, CLIENT], ..Template::client() };
    let both = Template { usages: &[SERVER, CLIENT], ..Template::client() };
    for (case, identity, template) in [
        ("ordinary", Identity::new("server"), both.clone()),
        ("any", Identity::new("server"), any),
        ("CA:TRUE", Identity::new("server"), authority),
        ("RSA 1024", Identity::with_small_rsa("server"), both),
    ] {
        let pair = directory.issue("server", &identity, &ca, &for_server(template));
        let result =
            connect_and_echo(&server(pair.clone(), &ca_file), &client(&directory, Some(&pair))).await;
        assert!(result.is_ok(), "{case}: {result:?}");
    }
    // It has no subject alternative names, so clients that verify names reject it as a server certificate.
    let old = directory.issue("old", &Identity::new("server"), &ca, &long_lived(Template::version_1()));
    let without_verification = |pair: &(PathBuf, PathBuf)| {
        let files = ClientFiles {
            ca: None,
            certificate: Some(pair.0.clone().into()),
            key: Some(pair.1.clone().into()),
        };
        ClientTls::load(files, DefaultTrust::SkipVerify, "h2").unwrap()
    };
    connect_and_echo(&server(old.clone(), &ca_file), &without_verification(&old)).await.unwrap();
}

#[tokio::test]
async fn only_storage_accepts_flaws_in_unused_parts_of_certificates() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let good = for_server(Template { usages: &[SERVER, CLIENT], ..Template::client() });
    let repeated_policy = tlv(0x30, &tlv(0x30, &tlv(6, &[0x2a, 3])).repeat(2));
    let flawed = Template { others: vec![(32, false, repeated_policy)], ..good.clone() };
    let good = directory.issue("good", &Identity::new("server"), &ca, &good);
    let flawed = directory.issue("flawed", &Identity::new("server"), &ca, &flawed);

    let member = server(flawed.clone(), &ca_file);
    let files = ClientFiles {
        ca: Some(ca_file.clone().into()),
        certificate: Some(flawed.0.clone().into()),
        key: Some(flawed.1.clone().into()),
    };
    connect_and_echo(&member, &ClientTls::load_for_storage(files).unwrap()).await.unwrap();

    let error = connect_and_echo(&member, &client(&directory, Some(&good))).await.unwrap_err();
    assert!(error.to_string().ends_with("x509: invalid certificate policies"), "{error}");

    let files = ServerFiles {
        certificate: good.0.clone(),
        key: good.1.clone(),
        client_ca: Some(ca_file),
        client_auth: ClientAuth::Request,
        ..ServerFiles::default()
    };
    let api_server = ServerTls::load(files).unwrap();
    connect_and_echo(&api_server, &client(&directory, Some(&good))).await.unwrap();
    assert!(connect_and_echo(&api_server, &client(&directory, Some(&flawed))).await.is_err());
}

#[tokio::test]
async fn damaged_blocks_and_wrong_labels_do_not_prevent_connections() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let both = for_server(Template { usages: &[SERVER, CLIENT], ..Template::client() });
    let pair = directory.issue("server", &Identity::new("server"), &ca, &both);
    for path in [&ca_file, &pair.0, &pair.1] {
        let text = std::fs::read_to_string(path).unwrap().replace("PRIVATE KEY", "RSA PRIVATE KEY");
        let cut = &text[..100];
        std::fs::write(path, format!("{cut}\n{text}{cut}")).unwrap();
    }
    connect_and_echo(&server(pair.clone(), &ca_file), &client(&directory, Some(&pair))).await.unwrap();
}

#[tokio::test]
async fn invalid_certificate_is_only_skipped_in_bundles_for_servers() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let (certificate, key) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let text = pem("CERTIFICATE", b"abc") + &std::fs::read_to_string(&certificate).unwrap();
    let bundle = directory.write("bundle.crt", &text);

    for source in [Pem::File(bundle.clone()), Pem::CaBundle(text.into())] {
        let files = ClientFiles { ca: Some(source), ..ClientFiles::default() };
        assert!(ClientTls::load(files, DefaultTrust::SystemRoots, "h2").is_ok());
    }
    let files = ServerFiles { certificate, key, client_ca: Some(bundle), ..ServerFiles::default() };
    let error = ServerTls::load(files).unwrap_err().to_string();
    assert!(error.ends_with("bundle.crt: x509: malformed certificate"), "{error}");
}

#[tokio::test]
async fn errors_match_go() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let other = Identity::new("other");
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let both = Template { usages: &[SERVER, CLIENT], ..Template::client() };
    let identity = Identity::new("server");
    let good = directory.issue("good", &identity, &ca, &for_server(both.clone()));
    let late = Template { valid: (-1_500_000_000, -1_000_000_000), ..for_server(both.clone()) };
    let late = directory.issue("late", &identity, &ca, &late);
    let strange = directory.issue("strange", &identity, &other, &for_server(both));
    for (shown, why) in [
        (
            &late,
            "tls: failed to verify certificate: x509: certificate has expired or is not yet valid: current time ",
        ),
        (&strange, "tls: failed to verify certificate: x509: certificate signed by unknown authority"),
    ] {
        let failed = connect_and_echo(&server(shown.clone(), &ca_file), &client(&directory, Some(&good)))
            .await
            .unwrap_err();
        assert!(failed.to_string().starts_with(why), "{failed}");
    }
    for (shown, why) in [
        (None, "remote error: tls: certificate required"),
        (Some(&late), "remote error: tls: expired certificate"),
        (Some(&strange), "remote error: tls: unknown certificate authority"),
    ] {
        let failed =
            connect_and_echo(&server(good.clone(), &ca_file), &client(&directory, shown)).await.unwrap_err();
        assert_eq!(pintle_tls::tls_error_text(&failed).as_deref(), Some(why));
    }
    let (near, mut far) = duplex(1 << 16);
    far.write_all(b"HTTP/1.0 400 Bad Request\r\n\r\n").await.unwrap();
    let failed = client(&directory, None).connect("server", near).await.unwrap_err();
    assert_eq!(failed.to_string(), "http: server gave HTTP response to HTTPS client");
}

#[tokio::test]
async fn client_certificates_are_restricted_by_name() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let both = for_server(Template { usages: &[SERVER, CLIENT], ..Template::client() });
    let (certificate, key) = directory.issue("server", &Identity::new("member"), &ca, &both);
    for (allowed, is_accepted) in [
        (AllowedClients::CommonNames(vec!["somebody".to_owned(), "member".to_owned()]), true),
        (AllowedClients::CommonNames(vec!["somebody".to_owned()]), false),
        (AllowedClients::Hosts(vec!["server".to_owned()]), true),
        (AllowedClients::Hosts(vec!["member".to_owned()]), false),
    ] {
        let files = ServerFiles {
            certificate: certificate.clone(),
            key: key.clone(),
            client_ca: Some(ca_file.clone()),
            allowed: allowed.clone(),
            ..ServerFiles::default()
        };
        let pair = (certificate.clone(), key.clone());
        let result =
            connect_and_echo(&ServerTls::load(files).unwrap(), &client(&directory, Some(&pair))).await;
        assert_eq!(result.is_ok(), is_accepted, "{allowed:?}: {result:?}");
    }
}

#[tokio::test]
async fn changed_files_are_reloaded_if_valid() {
    let directory = Directory::new();
    let ca = Identity::new("ca");
    let next = Identity::new("ca");
    let both = for_server(Template { usages: &[SERVER, CLIENT], ..Template::client() });
    let (ca_file, _) = directory.issue("ca", &ca, &ca, &long_lived(Template::authority()));
    let identity = Identity::new("server");
    let pair = directory.issue("server", &identity, &ca, &both);
    let files = ServerFiles {
        certificate: pair.0.clone(),
        key: pair.1.clone(),
        client_ca: Some(ca_file.clone()),
        client_auth: ClientAuth::Request,
        ..ServerFiles::default()
    };
    let server = ServerTls::load(files).unwrap();
    let client = client(&directory, None);
    connect_and_echo(&server, &client).await.unwrap();
    let config = server.current().await;
    let authorities = server.authorities().unwrap();
    tokio::time::pause();
    let second = Duration::from_secs(1);
    // Write a certificate with the previous private key, and a truncated CA file.
    let old_key = std::fs::read_to_string(&pair.1).unwrap();
    directory.issue("server", &Identity::new("server"), &next, &both);
    directory.write("server.key", &old_key);
    directory.write("ca.crt", "-----BEGIN CERTIFICATE-----\n");
    tokio::time::advance(second).await;
    assert!(std::sync::Arc::ptr_eq(&config, &server.current().await), "the last valid files are kept");
    directory.issue("server", &Identity::new("server"), &next, &both);
    directory.issue("ca", &next, &next, &long_lived(Template::authority()));
    tokio::time::advance(second).await;
    connect_and_echo(&server, &client).await.unwrap();
    assert!(!std::sync::Arc::ptr_eq(&authorities, &server.authorities().unwrap()));
}
