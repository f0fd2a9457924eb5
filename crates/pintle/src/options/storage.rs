//! Flags of storage: embedded in this process (in memory or in a directory), or servers of the etcd API.

mod overrides;
mod watch_cache_sizes;

use super::read::{bytes, duration};
use super::{ClientUrlTls, EmbeddedStorage, OptionErrors, StorageBackend, StorageOptions};
use crate::flags::FlagValues;
use crate::storage::history::HistorySetting;
use pintle_command::etcd::{EtcdServers, storage_prefix};
use pintle_config::StoredAs;
use pintle_raftstore::node::cluster_version_limit;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Duration;

/// Media types that kube-apiserver accepts for stored objects.
const MEDIA_TYPES: [&str; 3] =
    ["application/json", "application/yaml", "application/vnd.kubernetes.protobuf"];
/// Value of `--embedded-storage` that keeps objects in memory; a directory of this name is written
/// `./memory`.
const MEMORY: &str = "memory";
/// The only storage backend of kube-apiserver.
const BACKEND: &str = "etcd3";

/// Reads the storage backend, the encoding of objects, and the intervals of maintenance.
pub(super) fn read(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> StorageOptions {
    let name = flags.text("storage-backend");
    if !matches!(name, "" | BACKEND) {
        errors.add(format!("--storage-backend {name:?} must be {BACKEND} (the default)"));
    }

    let backend = backend(flags, errors);
    StorageOptions {
        overrides: overrides::read(flags, &backend, errors, warnings),
        backend,
        uncached_prefixes: watch_cache_sizes::read(flags, errors, warnings),
        prefix: storage_prefix(flags.text("etcd-prefix")),
        stored_as: stored_as(flags, errors, warnings),
        compaction_interval: errors.take(duration(flags, "etcd-compaction-interval")),
        size_interval: errors.take(duration(flags, "etcd-db-metric-poll-interval")),
        count_interval: errors.take(duration(flags, "etcd-count-metric-poll-period")),
        health_timeout: errors.take(timeout(flags, "etcd-healthcheck-timeout")),
        ready_timeout: errors.take(timeout(flags, "etcd-readycheck-timeout")),
    }
}

fn backend(flags: &FlagValues, errors: &mut OptionErrors) -> StorageBackend {
    let servers: Vec<String> =
        flags.list("etcd-servers").into_iter().filter(|server| !server.is_empty()).collect();
    let embedded = flags.text("embedded-storage");
    if embedded.is_empty() || embedded == MEMORY {
        for name in flags.names().filter(|name| name.starts_with("embedded-storage-")) {
            errors.add(format!("--{name} needs --embedded-storage=DIR"));
        }
    }

    match (embedded, servers.is_empty()) {
        ("", true) => {
            errors.add(
                "no storage is configured: set --etcd-servers=URL,... for etcd or `pintle storage`, \
                 --embedded-storage=DIR to store objects in this process, or --embedded-storage=memory to lose them at its end",
            );
            StorageBackend::default()
        }
        ("", false) => StorageBackend::Etcd(etcd(flags, servers, errors)),
        (_, false) => {
            errors.add("--embedded-storage and --etcd-servers can not be combined");
            StorageBackend::default()
        }
        (MEMORY, true) => StorageBackend::Memory,
        (directory, true) => {
            let (client_urls, tls) = client_urls(flags, errors);
            StorageBackend::Directory(EmbeddedStorage {
                directory: directory.into(),
                client_urls,
                cache_bytes: errors.take(bytes(flags, "embedded-storage-state-cache-bytes")),
                max_cluster_version: errors.take(max_cluster_version(flags)),
                history: history(flags, errors),
                tls,
            })
        }
    }
}

fn history(flags: &FlagValues, errors: &mut OptionErrors) -> HistorySetting {
    const FLAG: &str = "embedded-storage-history-retention";
    let retention = flags.has(FLAG).then(|| flags.own_duration(FLAG));
    HistorySetting::new(retention, errors.take(bytes(flags, "embedded-storage-history-max-bytes")))
}

/// `--embedded-storage-max-cluster-version`.
fn max_cluster_version(flags: &FlagValues) -> Result<Option<NonZeroU32>, String> {
    const FLAG: &str = "embedded-storage-max-cluster-version";
    let version = flags.int(FLAG);
    let version =
        u32::try_from(version).map_err(|_| format!("--{FLAG}: {version} is not a cluster version"))?;
    cluster_version_limit(version).map_err(|error| format!("--{FLAG}: {error}"))
}

/// Options of the etcd client. kube-apiserver accepts a certificate without a key; here it is an error.
fn etcd(flags: &FlagValues, servers: Vec<String>, errors: &mut OptionErrors) -> EtcdServers {
    let certificate = flags.path("etcd-certfile");
    let key = flags.path("etcd-keyfile");
    if certificate.is_some() != key.is_some() {
        errors.add("--etcd-certfile and --etcd-keyfile must be set together");
    }
    EtcdServers { servers, ca: flags.path("etcd-cafile"), certificate: certificate.zip(key) }
}

/// URLs of the embedded storage's etcd API. Its clients can read every Secret without authorization, so URLs that other
/// machines can reach require client certificates.
fn client_urls(flags: &FlagValues, errors: &mut OptionErrors) -> (Vec<String>, Option<ClientUrlTls>) {
    const FLAG: &str = "embedded-storage-listen-client-urls";
    let urls = flags.list(FLAG);
    for url in &urls {
        if let Some(address) = url.strip_prefix("http://") {
            if !is_loopback(address.trim_end_matches('/')) {
                errors.add(format!(
                    "--{FLAG}: {url} would give anybody access to all objects: use https://, or a loopback address such as \
                     http://127.0.0.1:2379"
                ));
            }
        } else if !url.starts_with("https://") {
            errors.add(format!("--{FLAG}: {url} must begin with https:// or http://"));
        }
    }

    let certificate = flags.path("embedded-storage-cert-file");
    let key = flags.path("embedded-storage-key-file");
    let trusted_ca = flags.path("embedded-storage-trusted-ca-file");
    let crl = flags.path("embedded-storage-client-crl-file");
    let has_https = urls.iter().any(|url| url.starts_with("https://"));
    let tls = match (certificate, key, trusted_ca) {
        (Some(certificate), Some(key), Some(trusted_ca)) => {
            Some(ClientUrlTls { certificate, key, trusted_ca, crl })
        }
        (None, None, None) if !has_https => {
            if crl.is_some() {
                errors.add("--embedded-storage-client-crl-file needs --embedded-storage-trusted-ca-file");
            }
            None
        }
        _ => {
            errors.add(format!(
                "--{FLAG} with https:// needs --embedded-storage-cert-file, --embedded-storage-key-file and \
                 --embedded-storage-trusted-ca-file"
            ));
            None
        }
    };
    (urls, tls)
}

fn is_loopback(authority: &str) -> bool {
    let address = authority.parse::<SocketAddr>();
    authority.starts_with("localhost:") || address.is_ok_and(|address| address.ip().is_loopback())
}

fn stored_as(flags: &FlagValues, errors: &mut OptionErrors, warnings: &mut Vec<String>) -> StoredAs {
    match flags.text("storage-media-type") {
        "application/vnd.kubernetes.protobuf" => StoredAs::Protobuf,
        // Upstream: storage.NewDefaultStorageFactory
        "application/json" | "" => StoredAs::Json,
        "application/yaml" => {
            warnings.push(
                "--storage-media-type=application/yaml: objects are stored as JSON, which is valid YAML"
                    .to_owned(),
            );
            StoredAs::Json
        }
        other => {
            errors.add(format!("--storage-media-type {other:?} must be one of {}", MEDIA_TYPES.join(", ")));
            StoredAs::default()
        }
    }
}

/// A timeout greater than zero.
fn timeout(flags: &FlagValues, flag: &str) -> Result<Duration, String> {
    let timeout = duration(flags, flag)?;
    if timeout.is_zero() { Err(format!("--{flag} must be greater than 0")) } else { Ok(timeout) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::read_words;

    fn read(words: &[&str]) -> Result<StorageOptions, Vec<String>> {
        Ok(read_words(words, super::read)?.0)
    }

    fn error(words: &[&str]) -> String {
        read(words).unwrap_err().join("\n")
    }

    #[test]
    fn exactly_one_storage_backend_is_selected() {
        assert_eq!(read(&["--embedded-storage=memory"]).unwrap().backend, StorageBackend::Memory);

        let directory = EmbeddedStorage {
            directory: "/data".into(),
            max_cluster_version: None,
            client_urls: Vec::new(),
            cache_bytes: 4 << 20,
            history: HistorySetting::Unset,
            tls: None,
        };
        assert_eq!(
            read(&["--embedded-storage=/data"]).unwrap().backend,
            StorageBackend::Directory(directory.clone())
        );

        let words = ["--embedded-storage=/data", "--embedded-storage-state-cache-bytes=1048576"];
        let small = EmbeddedStorage { cache_bytes: 1 << 20, ..directory };
        assert_eq!(read(&words).unwrap().backend, StorageBackend::Directory(small));
        assert_eq!(
            error(&["--embedded-storage=/data", "--embedded-storage-state-cache-bytes=-1"]),
            "--embedded-storage-state-cache-bytes can not be negative, but is -1"
        );

        let servers = EtcdServers {
            servers: vec!["https://a:2379".to_owned(), "https://b:2379".to_owned()],
            ca: Some("ca".into()),
            certificate: Some(("crt".into(), "key".into())),
        };
        let words = [
            "--etcd-servers=https://a:2379,https://b:2379",
            "--etcd-cafile=ca",
            "--etcd-certfile=crt",
            "--etcd-keyfile=key",
        ];
        assert_eq!(read(&words).unwrap().backend, StorageBackend::Etcd(servers));

        assert!(error(&[]).starts_with("no storage is configured: set --etcd-servers=URL,..."));
        assert_eq!(error(&["--etcd-servers="]), error(&[]));
        assert_eq!(
            error(&["--embedded-storage=memory", "--etcd-servers=http://a:1"]),
            "--embedded-storage and --etcd-servers can not be combined"
        );
        assert_eq!(
            error(&["--etcd-servers=http://a:1", "--etcd-certfile=crt"]),
            "--etcd-certfile and --etcd-keyfile must be set together"
        );
    }

    #[test]
    fn defaults_are_those_of_kube_apiserver() {
        let storage = read(&["--embedded-storage=memory"]).unwrap();
        assert_eq!(storage.compaction_interval, Duration::from_secs(300));
        assert_eq!((storage.size_interval.as_secs(), storage.count_interval.as_secs()), (30, 60));
        assert_eq!([storage.health_timeout, storage.ready_timeout], [Duration::from_secs(2); 2]);

        let words = ["--embedded-storage=memory", "--etcd-compaction-interval=0"];
        assert_eq!(read(&words).unwrap().compaction_interval, Duration::ZERO);
        assert_eq!(
            error(&[
                "--embedded-storage=memory",
                "--etcd-readycheck-timeout=0",
                "--etcd-compaction-interval=-1s"
            ]),
            "--etcd-compaction-interval can not be negative, but is -1s\n\
             --etcd-readycheck-timeout must be greater than 0"
        );
    }

    #[test]
    fn remote_access_requires_client_certificates() {
        const FLAG: &str = "--embedded-storage-listen-client-urls";
        let with = |urls: &str, more: &[&str]| {
            let urls = format!("{FLAG}={urls}");
            read(&[&["--embedded-storage=/data", urls.as_str()], more].concat())
        };

        for good in ["http://127.0.0.1:2379", "http://localhost:2379/,http://[::1]:0"] {
            assert!(with(good, &[]).is_ok(), "{good}");
        }
        for bad in ["http://0.0.0.0:2379", "http://10.0.0.1:2379", "http://localhost.example:1"] {
            let errors = with(bad, &[]).unwrap_err();
            assert!(errors[0].contains("would give anybody access to all objects"), "{errors:?}");
        }
        assert!(with("unix:///run/x", &[]).unwrap_err()[0].contains("must begin with https:// or http://"));

        let files = [
            "--embedded-storage-cert-file=crt",
            "--embedded-storage-key-file=key",
            "--embedded-storage-trusted-ca-file=ca",
        ];
        assert!(with("https://0.0.0.0:2379", &files).is_ok());
        assert!(with("https://0.0.0.0:2379", &files[..2]).unwrap_err()[0].contains("with https:// needs"));
        assert!(with("https://0.0.0.0:2379", &[]).unwrap_err()[0].contains("with https:// needs"));
        assert_eq!(
            error(&["--etcd-servers=http://a:1", "--embedded-storage-cert-file=crt"]),
            "--embedded-storage-cert-file needs --embedded-storage=DIR"
        );
    }

    #[test]
    fn empty_media_type_is_json() {
        let options = read(&["--embedded-storage=memory", "--storage-media-type="]).unwrap();
        assert_eq!(options.stored_as, StoredAs::Json);
    }

    #[test]
    fn unknown_media_types_and_backends_are_errors() {
        assert_eq!(
            error(&["--embedded-storage=memory", "--storage-media-type=text/plain"]),
            "--storage-media-type \"text/plain\" must be one of application/json, application/yaml, \
             application/vnd.kubernetes.protobuf"
        );
        assert_eq!(
            error(&["--embedded-storage=memory", "--storage-backend=etcd2"]),
            "--storage-backend \"etcd2\" must be etcd3 (the default)"
        );
    }
}
