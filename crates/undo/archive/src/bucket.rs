//! The object store behind a URL: a directory, or S3 through the HTTP client of `transport`.

use crate::error::{Error, Result};
use crate::files::Location;
use crate::format::FILE_BYTES_MAX;
use crate::member::{HistoryDirectory, PACKS};
use crate::refusal::Refusal;
use bytes::Bytes;
use http::StatusCode;
use http_body_util::BodyExt;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::local::LocalFileSystem;
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, ObjectStore, PutMode, PutPayload, RetryConfig};
use pintle_tls::{ClientFiles, ClientTls, DefaultTrust};
use pintle_transport::{AllowedAddresses, Dialer, FetchOptions, HttpOptions, Redirects};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::timeout;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout of one request, including both bodies.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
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
}

impl Bucket {
    pub(crate) fn new(store: Arc<dyn ObjectStore>) -> Bucket {
        Bucket { store, with_checksums: None, needs_checksums: AtomicBool::new(false) }
    }

    /// Returns false if the file exists.
    pub(crate) async fn put_if_absent(&self, name: &str, file: Vec<u8>) -> Result<bool> {
        let payload = PutPayload::from(file);
        let Some(with_checksums) = &self.with_checksums else {
            return put(&*self.store, name, payload).await;
        };

        if !self.needs_checksums.load(Ordering::Relaxed) {
            match put(&*self.store, name, payload.clone()).await {
                Err(Error::Refused(refusal)) if refusal.status == Some(StatusCode::BAD_REQUEST) => {}
                other => return other,
            }
        }

        let outcome = put(&**with_checksums, name, payload).await;
        self.needs_checksums.store(outcome.is_ok(), Ordering::Relaxed);
        outcome
    }
}

async fn put(store: &dyn ObjectStore, name: &str, payload: PutPayload) -> Result<bool> {
    match store.put_opts(&name.into(), payload, PutMode::Create.into()).await {
        Ok(_) => Ok(true),
        Err(object_store::Error::AlreadyExists { .. }) => Ok(false),
        Err(error) => Err(error.into()),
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

        let is_url =
            value.parse::<http::Uri>().is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
        if name.starts_with("AWS_ENDPOINT") && !is_url {
            return Err(Error::InvalidEndpoint(name.into_owned()));
        }
        builder = builder.with_config(key, value);
    }

    Ok(with_sts_of(builder, std::env::var("AWS_ENDPOINT_URL").unwrap_or_default().trim()))
}

/// The token for a private server must not go to Amazon. Amazon's own endpoints of S3 have no STS.
fn with_sts_of(builder: AmazonS3Builder, endpoint: &str) -> AmazonS3Builder {
    let is_private = !endpoint.is_empty() && !endpoint.contains(".amazonaws.com");
    if is_private && builder.get_config_value(&AmazonS3ConfigKey::StsEndpoint).is_none() {
        return builder.with_config(AmazonS3ConfigKey::StsEndpoint, endpoint);
    }
    builder
}

fn local(path: &Path, creates: bool) -> Result<Location> {
    if path.join(PACKS).is_dir() {
        return Ok(Location::History(Arc::new(HistoryDirectory::new(path))));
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

    let ca = std::env::var_os("AWS_CA_BUNDLE")
        .filter(|path| !path.is_empty())
        .map(|path| PathBuf::from(path).into());
    let files = ClientFiles { ca, ..ClientFiles::default() };
    let tls = ClientTls::load(files, DefaultTrust::SystemRoots, "http/1.1");
    let tls = tls.map_err(|error| Error::Tls(error.to_string()))?;
    let dialer = Dialer::new(tls, CONNECT_TIMEOUT, AllowedAddresses::Anywhere);
    let client = Client(Arc::new(pintle_transport::HttpClient::new(dialer, HttpOptions::default())));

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

#[derive(Clone, Debug)]
struct Client(Arc<pintle_transport::HttpClient>);

impl HttpConnector for Client {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> std::result::Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let method = head.method.clone();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        let options =
            FetchOptions { redirects: Redirects::None, body_max: FILE_BYTES_MAX, compression: false };

        // `Request` lets `object_store` repeat any request. That is safe, because files are only created once.
        let fetched = timeout(REQUEST_TIMEOUT, self.0.fetch(request, options)).await;
        let fetched = fetched.map_err(|elapsed| HttpError::new(HttpErrorKind::Timeout, elapsed))?;
        let response = fetched.map_err(|error| {
            match Refusal::of_connection(&error.to_string(), "check AWS_CA_BUNDLE and AWS_ENDPOINT_URL") {
                Some(refusal) => HttpError::new(HttpErrorKind::Unknown, refusal),
                None => HttpError::new(HttpErrorKind::Request, error),
            }
        })?;

        let (head, body) = response.into_parts();
        let body = body.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;
        if let Some(refusal) = Refusal::of_response(&method, head.status, &body) {
            return Err(HttpError::new(HttpErrorKind::Unknown, refusal));
        }

        let body = if head.status.is_success() { body } else { without_details(body) };
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

/// Cuts an error of S3 off after its message. The rest may repeat the session token, and errors are logged.
fn without_details(mut body: Bytes) -> Bytes {
    const END: &[u8] = b"</Message>";

    if let Some(at) = body.windows(END.len()).position(|window| window == END) {
        body.truncate(at + END.len());
    }
    body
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

    #[test]
    fn token_goes_to_a_private_server_unless_another_one_is_named() {
        let key = AmazonS3ConfigKey::StsEndpoint;
        let sts = |builder, endpoint| with_sts_of(builder, endpoint).get_config_value(&key);

        assert_eq!(sts(AmazonS3Builder::new(), "https://s3.test").unwrap(), "https://s3.test");
        assert_eq!(sts(AmazonS3Builder::new(), "https://s3.eu-west-1.amazonaws.com"), None);
        assert_eq!(sts(AmazonS3Builder::new(), ""), None);

        let named = AmazonS3Builder::new().with_config(key, "https://sts.test");
        assert_eq!(sts(named, "https://s3.test").unwrap(), "https://sts.test");
    }

    #[test]
    fn error_does_not_repeat_the_session_token() {
        let reason = "<Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message>";
        let body = format!("{reason}<Token-0>secret</Token-0></Error>");

        assert_eq!(without_details(body.into()), reason);
        assert_eq!(without_details("Bad Gateway".into()), "Bad Gateway");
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
