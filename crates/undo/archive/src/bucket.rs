//! The object store behind a URL: a directory, or S3 through the HTTP client of `transport`.

use crate::error::{Error, Result};
use crate::files::Location;
use crate::http_client::Client;
use crate::member::{HistoryDirectory, PACKS};
use http::{StatusCode, Uri};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::local::LocalFileSystem;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, PutMode, PutPayload, RetryConfig};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Few, because the archiver retries, too, and a person waits for the other commands.
const RETRIES_MAX: usize = 3;

/// Schemes that people type. Without its two slashes, `s3:bucket/prefix` would become a local directory.
const SCHEMES: [&str; 8] = ["s3", "s3a", "file", "gs", "az", "http", "https", "arn"];

/// A directory, or a bucket of S3.
pub(crate) struct Bucket {
    pub(crate) store: Arc<dyn ObjectStore>,
    /// For S3, the same bucket with a checksum in each upload. A bucket with Object Lock demands one, but some other
    /// servers reject it. So it is used once an upload has been refused without it.
    with_checksums: Option<Arc<dyn ObjectStore>>,
    needs_checksums: AtomicBool,
    /// Whether the log has said that the bucket keeps deleted files.
    has_reported_versions: AtomicBool,
}

impl Bucket {
    pub(crate) fn new(store: Arc<dyn ObjectStore>) -> Bucket {
        Bucket {
            store,
            with_checksums: None,
            needs_checksums: AtomicBool::new(false),
            has_reported_versions: AtomicBool::new(false),
        }
    }

    /// Returns false if the file exists.
    pub(crate) async fn put_if_absent(&self, name: &str, file: Vec<u8>) -> Result<bool> {
        let payload = PutPayload::from(file);
        let Some(with_checksums) = &self.with_checksums else {
            return self.put(&*self.store, name, payload).await;
        };

        if !self.needs_checksums.load(Ordering::Relaxed) {
            match self.put(&*self.store, name, payload.clone()).await {
                Err(Error::Refused(refusal)) if refusal.status == Some(StatusCode::BAD_REQUEST) => {}
                other => return other,
            }
        }

        let outcome = self.put(&**with_checksums, name, payload).await;
        self.needs_checksums.store(outcome.is_ok(), Ordering::Relaxed);
        outcome
    }

    async fn put(&self, store: &dyn ObjectStore, name: &str, payload: PutPayload) -> Result<bool> {
        let created = match store.put_opts(&name.into(), payload, PutMode::Create.into()).await {
            Ok(created) => created,
            Err(object_store::Error::AlreadyExists { .. }) => return Ok(false),
            Err(error) => return Err(error.into()),
        };

        // Versions protect the archive from whoever has the archiver's credentials, so the archiver never deletes them.
        let is_versioned = created.version.is_some_and(|version| !version.is_empty() && version != "null");
        if is_versioned && !self.has_reported_versions.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                "the bucket has versioning, so expired files stay in it unless a lifecycle rule removes noncurrent \
                 versions; see \"Versioned buckets\" in docs/operations/archive.md"
            );
        }
        Ok(true)
    }
}

/// With `creates`, a missing directory is created. A bucket must exist.
pub(crate) fn open(url: &str, creates: bool) -> Result<Location> {
    // A value from a file or a Secret often ends with a line break.
    let url = url.trim_end_matches(['\r', '\n']);
    let has_scheme = url.split_once(':').is_some_and(|(start, _)| SCHEMES.contains(&&*start.to_lowercase()));

    match url.split_once("://") {
        None if !url.is_empty() && !has_scheme => local(Path::new(url), creates),
        Some(("file", path)) if path.starts_with('/') => local(Path::new(path), creates),
        Some(("s3", location)) => s3(location, s3_settings()?).map(Location::Bucket),
        _ => Err(Error::InvalidUrl),
    }
}

/// The variables `AWS_*`, without the white space around their values. An empty one counts as not set.
fn s3_settings() -> Result<AmazonS3Builder> {
    let mut builder = AmazonS3Builder::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        let Ok(key) = name.to_ascii_lowercase().parse::<AmazonS3ConfigKey>() else { continue };
        let value = value.to_string_lossy();
        let value = value.trim_start_matches('\u{feff}').trim();
        if !name.starts_with("AWS_") || value.is_empty() {
            continue;
        }

        let is_in_header = matches!(
            key,
            AmazonS3ConfigKey::AccessKeyId | AmazonS3ConfigKey::Token | AmazonS3ConfigKey::Region
        );
        if is_in_header && value.chars().any(|letter| !letter.is_ascii_graphic()) {
            return Err(Error::InvalidVariable(name.into_owned()));
        }

        let is_url = value.parse::<Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
        if name.starts_with("AWS_ENDPOINT") && !is_url {
            return Err(Error::InvalidEndpoint(name.into_owned()));
        }
        builder = builder.with_config(key, value);
    }

    Ok(builder)
}

/// Chooses the server that gets the token of a web identity. The token for a private server must not go to Amazon, and
/// Amazon's own endpoints of S3 have no STS.
fn with_sts(builder: AmazonS3Builder) -> Result<AmazonS3Builder> {
    use AmazonS3ConfigKey as Key;
    let get = |key: Key| builder.get_config_value(&key);

    let private = [Key::Endpoint, Key::S3Endpoint].into_iter().filter_map(get).find(|url| !is_amazon_s3(url));
    let sends_token = get(Key::WebIdentityTokenFile).is_some() && get(Key::AccessKeyId).is_none();
    match get(Key::StsEndpoint).or(private).filter(|_| sends_token) {
        None => Ok(builder),
        Some(url) if url.parse::<Uri>().is_ok_and(|url| url.scheme_str() == Some("https")) => {
            Ok(builder.with_config(Key::StsEndpoint, url))
        }
        Some(_) => Err(Error::PlainSts),
    }
}

/// Machines and load balancers of Amazon's customers have names in the same domains.
fn is_amazon_s3(url: &str) -> bool {
    let Some(host) = url.parse::<Uri>().ok().and_then(|url| url.host().map(str::to_lowercase)) else {
        return false;
    };
    let name = host.strip_suffix(".amazonaws.com").or_else(|| host.strip_suffix(".amazonaws.com.cn"));
    let labels: Vec<&str> = name.unwrap_or_default().split('.').collect();
    labels.iter().any(|label| label.starts_with("s3")) && !labels.contains(&"elb")
}

fn local(path: &Path, creates: bool) -> Result<Location> {
    if path.join(PACKS).is_dir() {
        let history = HistoryDirectory::at(path);
        let history = history.map_err(|source| Error::Directory { path: path.to_owned(), source })?;
        return Ok(Location::History(Arc::new(history)));
    }
    directory(path, creates).map(Location::Bucket)
}

pub(crate) fn directory(path: &Path, creates: bool) -> Result<Bucket> {
    let unusable = |source| Error::Directory { path: path.to_owned(), source };
    if creates {
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(unusable)?;
    }
    path.read_dir().map_err(unusable)?;

    let store = LocalFileSystem::new_with_prefix(path)?.with_fsync(true).with_automatic_cleanup(true);
    Ok(Bucket::new(Arc::new(store)))
}

fn s3(location: &str, builder: AmazonS3Builder) -> Result<Bucket> {
    let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || ".-_".contains(letter);
    if bucket.is_empty() || !bucket.chars().all(is_in_name) || location.contains(['@', '?', '#']) {
        return Err(Error::InvalidUrl);
    }
    if !names_credentials(&builder) {
        return Err(Error::NoCredentials);
    }

    let builder = with_sts(builder)?;
    let client = Client::new()?;

    let retries = RetryConfig { max_retries: RETRIES_MAX, ..RetryConfig::default() };
    let builder = builder.with_bucket_name(bucket).with_retry(retries).with_http_connector(client);
    let with_checksums = builder.clone().with_checksum_algorithm(Checksum::SHA256).build()?;
    Ok(Bucket {
        with_checksums: Some(Arc::new(PrefixStore::new(with_checksums, prefix))),
        ..Bucket::new(Arc::new(PrefixStore::new(builder.build()?, prefix)))
    })
}

/// Without any of these, `object_store` asks the metadata service of the machine. A forgotten variable must not
/// make the archiver use that identity.
fn names_credentials(builder: &AmazonS3Builder) -> bool {
    use AmazonS3ConfigKey as Key;
    let has = |key: Key| builder.get_config_value(&key).is_some();

    has(Key::AccessKeyId)
        || (has(Key::WebIdentityTokenFile) && has(Key::RoleArn))
        || has(Key::ContainerCredentialsRelativeUri)
        || (has(Key::ContainerCredentialsFullUri) && has(Key::ContainerAuthorizationTokenFile))
        || has(Key::MetadataEndpoint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_without_named_credentials_is_rejected() {
        assert!(matches!(s3("bucket/prefix", AmazonS3Builder::new()), Err(Error::NoCredentials)));

        let incomplete = AmazonS3Builder::new().with_config(AmazonS3ConfigKey::RoleArn, "role");
        assert!(!names_credentials(&incomplete));
        assert!(names_credentials(&AmazonS3Builder::new().with_access_key_id("id")));
    }

    /// The STS for these variables. `None` is Amazon's. No client is built, so nothing is sent.
    fn sts(variables: &[(&str, &str)]) -> Result<Option<String>> {
        let mut builder = AmazonS3Builder::new();
        for (name, value) in [("aws_web_identity_token_file", "token")].iter().chain(variables) {
            builder = builder.with_config(name.parse().unwrap(), *value);
        }
        Ok(with_sts(builder)?.get_config_value(&AmazonS3ConfigKey::StsEndpoint))
    }

    #[test]
    fn token_goes_to_a_private_server_unless_another_one_is_named() {
        assert_eq!(sts(&[]).unwrap(), None);
        for name in ["aws_endpoint", "aws_endpoint_url", "aws_endpoint_url_s3"] {
            for private in [
                "https://s3.test",
                "https://s3.amazonaws.com.test",
                "https://s3-1.eu-west-1.elb.amazonaws.com",
            ] {
                assert_eq!(sts(&[(name, private)]).unwrap().unwrap(), private);
            }
            for amazon in [
                "https://s3.eu-west-1.amazonaws.com",
                "https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com",
            ] {
                assert_eq!(sts(&[(name, amazon)]).unwrap(), None);
            }

            let named = [(name, "http://s3.test"), ("aws_endpoint_url_sts", "https://sts.test")];
            assert_eq!(sts(&named).unwrap().unwrap(), "https://sts.test");
        }
    }

    #[test]
    fn token_is_never_sent_without_tls() {
        for name in ["aws_endpoint", "aws_endpoint_url_s3", "aws_endpoint_url_sts"] {
            assert!(matches!(sts(&[(name, "http://s3.test")]), Err(Error::PlainSts)), "{name}");
        }
        sts(&[("aws_endpoint", "http://s3.test"), ("aws_access_key_id", "id")]).unwrap();
    }

    #[test]
    fn unsupported_urls_are_rejected() {
        for url in [
            "",
            "gs://bucket",
            "file://relative",
            "s3://",
            "s3://id:secret@bucket",
            "s3:bucket/a",
            "S3:/bucket",
        ] {
            assert!(matches!(open(url, false), Err(Error::InvalidUrl)), "{url}");
        }
    }
}
