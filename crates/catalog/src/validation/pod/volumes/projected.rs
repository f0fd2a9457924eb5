//! `projected`: files of several sources in one directory.

use super::{certificates, files, paths};
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{REPEATED_MAX, required, validate_id};
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Sources of files.
const SOURCES: [&str; 6] =
    ["secret", "configMap", "downwardAPI", "serviceAccountToken", "clusterTrustBundle", "podCertificate"];
/// Lifetime of a service account token in seconds.
const TOKEN_MIN: i64 = 10 * 60;
const TOKEN_MAX: i64 = 1 << 32;

/// Paths that are in use, and the number of conflicts.
struct Paths<'v> {
    used: Lookup<&'v str>,
    conflicts: usize,
}

/// Projected volume.
///
/// Upstream: core.validateProjectedVolumeSource, core.validateProjectionSources
pub(super) fn validate_projected_volume_source(
    volume: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    files::validate_default_mode_and_user(volume, errors);

    let sources = volume.get("sources");
    let mut paths = Paths { used: Lookup::new(), conflicts: 0 };
    for (source, value) in sources.items().zip(sources.list()) {
        let [secret, config_map, downward_api, token, bundle, certificate] =
            SOURCES.map(|member| source.get(member));

        for (projection, value) in [(&secret, &value["secret"]), (&config_map, &value["configMap"])] {
            if projection.is_set() {
                required(&projection.get("name"), errors);
            }
            for (item, file) in projection.get("items").items().zip(value.items_at(&["items"])) {
                files::validate_key_to_path(&item, errors);
                paths.add_file(file, value.text_at(&["name"]), volume, errors);
            }
        }

        for (file, value) in downward_api.get("items").items().zip(value.items_at(&["downwardAPI", "items"]))
        {
            // kube-apiserver reports the source, not the file.
            files::validate_downward_api_volume_file(&file.reported_at(&downward_api), errors);
            paths.add_file(value, value.text_at(&["path"]), volume, errors);
        }

        if token.is_set() {
            validate_service_account_token(&token, volume, options, errors);
        }
        if bundle.is_set() {
            certificates::validate_cluster_trust_bundle(&bundle, errors);
            let path = value.text_at(&["clusterTrustBundle", "path"]);
            paths.add(path, path, volume, errors);
        }
        if certificate.is_set() {
            certificates::validate_pod_certificate(&certificate, errors);
            validate_certificate_files(&certificate, &value["podCertificate"], volume, &mut paths, errors);
        }

        if SOURCES.iter().filter(|member| source.get(member).is_set()).count() > 1 {
            errors.push(source.forbidden("may not specify more than 1 volume type per source"));
        }
    }
}

impl<'v> Paths<'v> {
    /// Adds the path of a file, if it has one.
    fn add_file(
        &mut self,
        file: &'v Value,
        bad_value: &str,
        volume: &FieldValue<'_>,
        errors: &mut ErrorList,
    ) {
        let path = file.text_at(&["path"]);
        if !path.is_empty() {
            self.add(path, bad_value, volume, errors);
        }
    }

    /// Rejects a path that is in use. The error shows `bad_value`: the path, or the name of its source.
    fn add(&mut self, path: &'v str, bad_value: &str, volume: &FieldValue<'_>, errors: &mut ErrorList) {
        if self.used.add(path) {
            return;
        }

        self.conflicts += 1;
        if self.conflicts <= REPEATED_MAX {
            errors.push(volume.with_value(&bad_value.into()).invalid("conflicting duplicate paths"));
        }
    }
}

/// At least one of the files of a pod certificate, whose value is `source`.
fn validate_certificate_files<'v>(
    certificate: &FieldValue<'_>,
    source: &'v Value,
    volume: &FieldValue<'_>,
    used_paths: &mut Paths<'v>,
    errors: &mut ErrorList,
) {
    let mut has_file = false;
    for member in ["credentialBundlePath", "keyPath", "certificateChainPath"] {
        let path = source.text_at(&[member]);
        if !path.is_empty() {
            has_file = true;
            paths::validate_local_non_reserved_path(&certificate.get(member), errors);
            used_paths.add(path, path, volume, errors);
        }
    }

    if !has_file {
        let detail = "specify at least one of credentialBundlePath, keyPath, and certificateChainPath";
        errors.push(certificate.required(detail));
    }
}

fn validate_service_account_token(
    token: &FieldValue<'_>,
    volume: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let expiration = token.get("expirationSeconds");
    if expiration.int() < TOKEN_MIN {
        errors.push(expiration.invalid("may not specify a duration less than 10 minutes"));
    }
    if expiration.int() > TOKEN_MAX {
        errors.push(expiration.invalid("may not specify a duration larger than 2^32 seconds"));
    }

    // kube-apiserver reports the path without the source.
    let path = token.get("path");
    let error_path = volume.error_path("path");
    let path = path.reported_at(&error_path);
    required(&path, errors);
    if paths::is_invalid_file_path(path.text()) && !options.old_matches(has_invalid_token_path) {
        paths::validate_local_non_reserved_path(&path, errors);
    }

    validate_id(&token.get("user"), errors);
}

/// Whether the old pod has an invalid path of a token, which was not validated at first.
fn has_invalid_token_path(spec: &FieldValue<'_>) -> bool {
    let volumes = spec.get("volumes");
    let mut sources = volumes.list().iter().flat_map(|volume| volume.items_at(&["projected", "sources"]));
    sources.any(|source| paths::is_invalid_file_path(source.text_at(&["serviceAccountToken", "path"])))
}
