//! Reads the Kubernetes version of a cluster: from its record, or else from its objects. It writes the first record, and
//! `background/membership/version_record` changes it.

use super::{read_key, value_of};
use crate::inspect::OriginalSettings;
use pintle_catalog::storage_keys::version_record;
use pintle_handlers::Server;
use pintle_meta::KubernetesVersion;
use pintle_storage::{Compare, KeyRange, KeyValue, Op, RangeRequest, Result, StorageClusters, Txn};

/// Why a server without a setting does not start.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// The data has no record, and is not that of the default version.
    #[error(
        "the stored objects look like those of Kubernetes {0}, and this server has no setting for its version; pass \
         --emulated-version={0}, or the version that the cluster has"
    )]
    OtherData(KubernetesVersion),
    /// The data has no record, and its default roles are encrypted with another key.
    #[error(
        "the Kubernetes version of the stored objects is unknown, because the default ClusterRoles can't be decrypted; \
         correct --encryption-provider-config, or pass the cluster's version with --emulated-version"
    )]
    Undecryptable,
    /// A later release has written the record.
    #[error(
        "storage records the Kubernetes version {0:?}, which this release can't serve; use a later release, or pass \
         another version with --emulated-version"
    )]
    Unserved(String),
    /// The flags are not valid in the recorded version.
    #[error("storage records the Kubernetes version {version}, in which the flags are invalid: {errors}")]
    InvalidFlags {
        /// The recorded version.
        version: KubernetesVersion,
        /// All errors of the flags.
        errors: String,
    },
}

/// What storage says about its version.
type Found = std::result::Result<KubernetesVersion, VersionError>;

/// # Errors
/// If storage can't be read.
pub(super) async fn of_cluster(server: &Server, clusters: &StorageClusters) -> Result<Found> {
    let main = &**clusters.main();
    let key = version_record(&server.config.storage_prefix);
    if let Some(record) = read_key(main, key.clone()).await? {
        return Ok(parse(&record));
    }

    // Also a server with a setting records it: as a canary, it is about to write the default objects of another version.
    let found = of_objects(server, clusters).await?;
    if let Ok(version) = &found {
        let create =
            Txn::new().when(Compare::absent(key.clone())).then(Op::put(key.clone(), version.to_string()));
        // A server must start on storage that is full, so that objects can be deleted.
        if let Err(error) = main.txn(create).await {
            tracing::warn!(%error, %version, "Kubernetes version not recorded; the next start tries again");
        }
    }

    // Another server may have written the record meanwhile, and then a part of its default objects.
    Ok(read_key(main, key).await?.map_or(found, |record| parse(&record)))
}

fn parse(record: &KeyValue) -> Found {
    /// More than any version has. The value comes from outside, and goes into the log.
    const SHOWN_BYTES: usize = 20;

    let value = value_of(record);
    let text = String::from_utf8_lossy(&value[..value.len().min(SHOWN_BYTES)]);
    KubernetesVersion::parse_served(text.trim()).map_err(|_| VersionError::Unserved(text.into_owned()))
}

async fn of_objects(server: &Server, clusters: &StorageClusters) -> Result<Found> {
    let config = &server.config;
    let mut original = OriginalSettings::default();
    let mut is_empty = true;
    let mut has_undecryptable = false;

    for (prefix, beginning) in OriginalSettings::VERSION_KEYS {
        let range = KeyRange::prefix(format!("{}{prefix}/{beginning}", config.storage_prefix));
        for kv in clusters.for_prefix(prefix).range(RangeRequest::new(range)).await?.kvs {
            is_empty = false;
            let path = &kv.key[config.storage_prefix.len()..];
            match server.storage.encryption.decrypt(&kv.key, value_of(&kv).clone()).await {
                Ok(decrypted) => original.add(path, &decrypted.value),
                Err(_) => has_undecryptable = true,
            }
        }
    }

    if is_empty {
        return Ok(Ok(config.feature_gates.version()));
    }
    if has_undecryptable && !original.has_roles() {
        return Ok(Err(VersionError::Undecryptable));
    }
    Ok(original
        .other_than_default(config)
        .map_or(Ok(KubernetesVersion::DEFAULT), |other| Err(VersionError::OtherData(other))))
}
