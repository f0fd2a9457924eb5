//! Keys that sign and verify the tokens of service accounts.

use super::external_signer::ExternalSigner;
use crate::authentication::jwt::{KeySet, PublicKey, SigningKey, keys_from_pem};
use crate::validity::Validity;
use pintle_config::ServiceAccountConfig;
use pintle_x509::{PrivateKey, pem};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Time for which others may cache keys from files.
const FILES_MAX_AGE: Duration = Duration::from_secs(60 * 60);

/// Keys that the `--service-account-*` flags name.
#[derive(Debug)]
pub struct ServiceAccountKeys {
    /// Keys that verify tokens.
    pub public: VerificationKeys,
    /// `None` if this server issues no tokens.
    pub signing: Option<Signer>,
}

/// Source of the keys that verify tokens. Cheap to clone.
#[derive(Clone, Debug)]
pub enum VerificationKeys {
    /// Files, which are read once.
    Files(Arc<KeySet>),
    /// The external signer, whose keys may change.
    External(Arc<ExternalSigner>),
}

/// Keys for the discovery documents.
#[derive(Debug, Default)]
pub(super) struct PublishedKeys {
    pub(super) keys: Arc<KeySet>,
    /// Time for which others may cache them.
    pub(super) max_age: Duration,
}

/// What signs tokens.
#[derive(Debug)]
pub enum Signer {
    /// This process.
    Key(Box<SigningKey>),
    /// Another process.
    External(Arc<ExternalSigner>),
}

/// Invalid key file.
#[derive(Debug, thiserror::Error)]
#[error("key file '{}' of service accounts {problem}", path.display())]
pub struct KeyFileError {
    path: PathBuf,
    problem: KeyProblem,
}

#[derive(Debug, thiserror::Error)]
enum KeyProblem {
    #[error("cannot be read: {0}")]
    Unreadable(#[from] std::io::Error),
    #[error("does not contain any valid RSA or ECDSA public keys: {0}")]
    NoPublicKey(&'static str),
    #[error("does not contain a valid RSA or ECDSA private key: {0}")]
    NoPrivateKey(&'static str),
}

impl ServiceAccountKeys {
    /// Loads the keys. As in kube-apiserver, files are loaded once. Without files for public keys, the
    /// signing key verifies tokens. `serving_key` is the default of these files, and may be of a type that
    /// can't verify tokens. The keys of an external signer are fetched in the background.
    ///
    /// # Errors
    /// [`KeyFileError`] for a file without keys.
    pub fn load(
        config: &ServiceAccountConfig,
        serving_key: &Path,
    ) -> Result<ServiceAccountKeys, KeyFileError> {
        if let Some(socket) = &config.signing_endpoint {
            let signer = Arc::new(ExternalSigner::start(socket, config.max_expiration));
            let public = VerificationKeys::External(Arc::clone(&signer));
            return Ok(ServiceAccountKeys { public, signing: Some(Signer::External(signer)) });
        }

        let invalid = |path: &Path, problem| KeyFileError { path: path.to_owned(), problem };
        let signing = match &config.signing_key_file {
            Some(path) => Some(signing_key(path).map_err(|problem| invalid(path, problem))?),
            None => None,
        };

        let mut public = Vec::new();
        for path in &config.key_files {
            match public_keys(path) {
                Ok(keys) => public.extend(keys),
                Err(problem) if path == serving_key => {
                    tracing::warn!(%problem, "the serving key can't verify service account tokens; rejecting them");
                }
                Err(problem) => return Err(invalid(path, problem)),
            }
        }
        if config.key_files.is_empty()
            && let Some(key) = &signing
        {
            public.push(key.public_key().clone());
        }

        Ok(ServiceAccountKeys {
            public: VerificationKeys::Files(Arc::new(KeySet::new(public))),
            signing: signing.map(|key| Signer::Key(Box::new(key))),
        })
    }
}

impl VerificationKeys {
    /// Whether there will never be a key.
    pub fn is_empty(&self) -> bool {
        matches!(self, VerificationKeys::Files(keys) if keys.keys().is_empty())
    }

    /// Keys for a token that names this key ID.
    pub(super) async fn for_token(&self, id: &str) -> Arc<KeySet> {
        match self {
            VerificationKeys::Files(keys) => Arc::clone(keys),
            VerificationKeys::External(signer) => match signer.keys_with(id).await {
                Some(keys) => Arc::clone(&keys.all),
                None => Arc::default(),
            },
        }
    }

    /// Ends `validity` when the keys are no longer `used`.
    pub(super) fn limit(&self, validity: &mut Validity, used: Arc<KeySet>) {
        if let VerificationKeys::External(signer) = self {
            let signer = Arc::clone(signer);
            validity.require(move || signer.keys().is_some_and(|keys| keys.all == used));
        }
    }

    pub(super) fn published(&self) -> PublishedKeys {
        match self {
            VerificationKeys::Files(keys) => PublishedKeys { keys: Arc::clone(keys), max_age: FILES_MAX_AGE },
            VerificationKeys::External(signer) => match signer.keys() {
                Some(keys) => PublishedKeys {
                    keys: Arc::clone(&keys.published),
                    max_age: keys.refresh_at.saturating_duration_since(Instant::now()),
                },
                None => PublishedKeys::default(),
            },
        }
    }
}

fn signing_key(path: &Path) -> Result<SigningKey, KeyProblem> {
    let text = pintle_input::file::read_text_or_bytes(path)?;
    SigningKey::from_pem(&text).ok_or_else(|| KeyProblem::NoPrivateKey(PrivateKey::why_unusable(&text)))
}

fn public_keys(path: &Path) -> Result<Vec<PublicKey>, KeyProblem> {
    let text = pintle_input::file::read_text_or_bytes(path)?;
    let keys = keys_from_pem(&text);
    if keys.is_empty() {
        return Err(KeyProblem::NoPublicKey(PrivateKey::why_unusable(&text)));
    }

    let markers = pem::count_markers(&text, "KEY") + pem::count_markers(&text, pem::CERTIFICATE);
    let skipped = markers.saturating_sub(keys.len());
    if skipped > 0 {
        tracing::warn!(
            file = %path.display(), skipped,
            "service account key file has PEM blocks that are damaged or not RSA or ECDSA keys; skipping them"
        );
    }
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_testkit::pki::private_key;

    #[test]
    fn keys_come_from_files_with_several_keys() {
        let directory =
            std::env::temp_dir().join(format!("pintle-service-account-keys-{}", std::process::id()));
        std::fs::create_dir_all(&directory).unwrap();

        let write = |name: &str, text: &str| {
            std::fs::write(directory.join(name), text).unwrap();
            directory.join(name)
        };
        let one = write("one", &private_key());
        let two = write("two", &(private_key() + &private_key()));
        let none = write("none", "text");

        let load = |key_files: &[&PathBuf], signing: Option<&PathBuf>, serving: &str| {
            let key_files = key_files.iter().map(|path| path.to_path_buf()).collect();
            let signing_key_file = signing.cloned();
            let config = ServiceAccountConfig { key_files, signing_key_file, ..Default::default() };
            let keys = ServiceAccountKeys::load(&config, &directory.join(serving));
            keys.map(|keys| keys.public.published().keys.keys().len()).map_err(|error| error.to_string())
        };

        assert_eq!(load(&[&one, &two], None, ""), Ok(3));
        assert_eq!(load(&[], Some(&one), ""), Ok(1));
        assert_eq!(load(&[&none], None, "none"), Ok(0));

        let error = load(&[&one, &none], None, "").unwrap_err();
        assert!(error.contains("does not contain any valid RSA or ECDSA public keys"), "{error}");
        let error = load(&[], Some(&none), "").unwrap_err();
        assert!(error.contains("does not contain a valid RSA or ECDSA private key"), "{error}");
        assert!(load(&[&directory.join("missing")], None, "").unwrap_err().contains("cannot be read"));

        std::fs::remove_dir_all(&directory).unwrap();
    }
}
