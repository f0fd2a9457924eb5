//! Address and credentials of the API server, from a kubeconfig or from flags.

use crate::args::EndpointArgs;
use crate::failure::Failure;
use http::Uri;
use pintle_meta::{Value, base64};
use pintle_schema::yaml;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// API server with the client's credentials.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    /// `host:port`.
    pub(crate) authority: String,
    pub(crate) name: ServerName<'static>,
    pub(crate) tls: Arc<ClientConfig>,
    pub(crate) token: Option<String>,
}

/// Settings of a kubeconfig or of flags.
#[derive(Default)]
struct Settings {
    server: String,
    authority: Option<Vec<u8>>,
    certificate: Option<(Vec<u8>, Vec<u8>)>,
    token: Option<String>,
    insecure: bool,
}

impl Endpoint {
    /// Reads the flags, and a kubeconfig unless --server is set.
    ///
    /// # Errors
    /// If no server is configured, or a file can't be read.
    pub(crate) fn find(given: &EndpointArgs) -> Result<Endpoint, Failure> {
        let known = match &given.server {
            Some(server) => by_flags(server, given)?,
            None => by_kubeconfig(&kubeconfig(given)?, given.context.as_deref())?,
        };
        let (authority, name) = address(&known.server)?;
        Ok(Endpoint { authority, name, tls: Arc::new(tls(&known)?), token: known.token })
    }
}

/// Authority (`host:port`) of a URL, and the host name for the verification of the certificate.
fn address(url: &str) -> Result<(String, ServerName<'static>), Failure> {
    // The URL may have a password.
    let bad = |why: &str| Failure::Server(format!("invalid URL of the server: {why}"));
    let uri: Uri = url.parse().map_err(|error: http::uri::InvalidUri| bad(&error.to_string()))?;
    if uri.scheme_str() != Some("https") || !matches!(uri.path(), "" | "/") {
        return Err(bad("expected https://HOST:PORT"));
    }
    let host = uri.host().unwrap_or_default();
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(|error| bad(&error.to_string()))?;
    Ok((format!("{host}:{}", uri.port_u16().unwrap_or(443)), name))
}

fn by_flags(server: &str, given: &EndpointArgs) -> Result<Settings, Failure> {
    let read = |path: &Option<PathBuf>| path.as_deref().map(contents).transpose();
    let token = read(&given.token_file)?.map(|bytes| String::from_utf8_lossy(&bytes).trim().to_owned());
    Ok(Settings {
        server: server.to_owned(),
        authority: read(&given.ca_file)?,
        certificate: read(&given.client_certificate)?.zip(read(&given.client_key)?),
        token,
        insecure: given.insecure_skip_tls_verify,
    })
}

/// Path of the kubeconfig: the flag, the first file in `$KUBECONFIG`, or `~/.kube/config`.
fn kubeconfig(given: &EndpointArgs) -> Result<PathBuf, Failure> {
    let variable = || std::env::var_os("KUBECONFIG").filter(|files| !files.is_empty());
    let named = || variable().and_then(|files| std::env::split_paths(&files).next());
    let usual = || std::env::home_dir().map(|home| home.join(".kube/config")).filter(|path| path.exists());
    given.kubeconfig.clone().or_else(named).or_else(usual).ok_or(Failure::NoServer)
}

fn by_kubeconfig(path: &Path, context: Option<&str>) -> Result<Settings, Failure> {
    let bad = |why: String| Failure::File { path: path.to_owned(), why };
    // The parser's error may quote a token.
    let invalid = |_| bad("invalid YAML; `kubectl config view` shows the cause".to_owned());
    let config = yaml::parse(&contents(path)?).map_err(invalid)?.value;
    let named = |list: &str, name: &str| {
        let found = config[list]
            .as_list()
            .and_then(|items| items.iter().find(|item| item.text_at(&["name"]) == name));
        found.cloned().ok_or_else(|| bad(format!("no entry {name:?} in {list}")))
    };
    let context = named("contexts", context.unwrap_or(config.text_at(&["current-context"])))?;
    let cluster = named("clusters", context.text_at(&["context", "cluster"]))?;
    let user = named("users", context.text_at(&["context", "user"]))?;
    let directory = path.parent().unwrap_or(Path::new("."));
    let (cluster, user) = (&cluster["cluster"], &user["user"]);
    let bytes = |of: &Value, name: &str| -> Result<Option<Vec<u8>>, Failure> {
        match (of.text_at(&[&format!("{name}-data")]), of.text_at(&[name])) {
            ("", "") => Ok(None),
            ("", file) => contents(&directory.join(file)).map(Some),
            (data, _) => base64::decode(data.as_bytes())
                .map(Some)
                .map_err(|_| bad(format!("{name}-data is not valid base64"))),
        }
    };
    Ok(Settings {
        server: cluster.text_at(&["server"]).to_owned(),
        authority: bytes(cluster, "certificate-authority")?,
        certificate: bytes(user, "client-certificate")?.zip(bytes(user, "client-key")?),
        token: Some(user.text_at(&["token"]).to_owned()).filter(|token| !token.is_empty()),
        insecure: cluster["insecure-skip-tls-verify"].as_bool().unwrap_or_default(),
    })
}

fn contents(path: &Path) -> Result<Vec<u8>, Failure> {
    fs::read(path).map_err(|error| Failure::File { path: path.to_owned(), why: error.to_string() })
}

fn tls(known: &Settings) -> Result<ClientConfig, Failure> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let builder =
        ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let builder = if known.insecure {
        builder.dangerous().with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate(provider)))
    } else {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(known.authority.as_deref().unwrap_or_default()) {
            roots.add(certificate?)?;
        }
        builder.with_root_certificates(roots)
    };
    let mut config = match &known.certificate {
        Some((chain, key)) => {
            let chain = CertificateDer::pem_slice_iter(chain).collect::<Result<Vec<_>, _>>()?;
            builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(key)?)?
        }
        None => builder.with_no_client_auth(),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    Ok(config)
}

/// Accepts all certificates (`--insecure-skip-tls-verify`).
#[derive(Debug)]
struct AcceptAnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        rustls::crypto::verify_tls12_signature(message, certificate, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.0.signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, certificate, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_parsed() {
        let read = |url| address(url).map(|(authority, name)| (authority, name.to_str().into_owned()));
        for (url, authority, name) in [
            ("https://127.0.0.1:6443", "127.0.0.1:6443", "127.0.0.1"),
            ("https://api.example/", "api.example:443", "api.example"),
            ("https://[::1]", "[::1]:443", "::1"),
            ("https://[::1]:6443", "[::1]:6443", "::1"),
        ] {
            assert_eq!(read(url).unwrap(), (authority.to_owned(), name.to_owned()));
        }
        for url in
            ["", "127.0.0.1:6443", "http://127.0.0.1", "https://host/prefix", "https://", "https://a b"]
        {
            assert!(read(url).is_err(), "{url}");
        }
    }

    #[test]
    fn errors_show_no_secrets() {
        let path = std::env::temp_dir().join(format!("pintle-load-kubeconfig-{}", std::process::id()));
        fs::write(&path, "users: [{name: u, user: {token: *s3cret}}]").unwrap();
        let of_file = by_kubeconfig(&path, None).err().unwrap();
        fs::remove_file(&path).unwrap();

        for error in [of_file, address("https://u:s3cret@host/prefix").unwrap_err()] {
            assert!(!error.to_string().contains("s3cret"), "{error}");
        }
    }
}
