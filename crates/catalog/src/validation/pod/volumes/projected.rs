//! `projected`: files of several sources in one directory.

use super::{certificates, files, paths};
use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::{REPEATED_MAX, required};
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
    taken: Lookup<&'v str>,
    clashes: usize,
}

/// Projected volume.
///
/// Upstream: core.validateProjectedVolumeSource, core.validateProjectionSources
pub(super) fn projected(volume: &FieldValue<'_>, options: &PodOptions<'_>, errors: &mut ErrorList) {
    files::mode(&volume.get("defaultMode"), errors);
    let sources = volume.get("sources");
    let mut paths = Paths { taken: Lookup::new(), clashes: 0 };
    for (source, value) in sources.items().zip(sources.list()) {
        let [secret, config_map, pod_info, token, bundle, certificate] =
            SOURCES.map(|member| source.get(member));
        for (keys, value) in [(&secret, &value["secret"]), (&config_map, &value["configMap"])] {
            if keys.is_set() {
                required(&keys.get("name"), errors);
            }
            for (item, file) in keys.get("items").items().zip(value.items_at(&["items"])) {
                files::key(&item, errors);
                paths.take(file, value.text_at(&["name"]), volume, errors);
            }
        }
        for (file, value) in pod_info.get("items").items().zip(value.items_at(&["downwardAPI", "items"])) {
            // kube-apiserver reports the source, not the file.
            files::downward_file(&file.reported_at(&pod_info), errors);
            paths.take(value, value.text_at(&["path"]), volume, errors);
        }
        if token.is_set() {
            service_account_token(&token, volume, options, errors);
        }
        if bundle.is_set() {
            certificates::trust_bundle(&bundle, errors);
            let path = value.text_at(&["clusterTrustBundle", "path"]);
            paths.take_path(path, path, volume, errors);
        }
        if certificate.is_set() {
            certificates::pod_certificate(&certificate, errors);
            certificate_files(&certificate, &value["podCertificate"], volume, &mut paths, errors);
        }
        if SOURCES.iter().filter(|member| source.get(member).is_set()).count() > 1 {
            errors.push(source.forbidden("may not specify more than 1 volume type per source"));
        }
    }
}

impl<'v> Paths<'v> {
    /// Rejects a file whose path is in use. `whose` is the name of its source.
    fn take(&mut self, file: &'v Value, whose: &str, volume: &FieldValue<'_>, errors: &mut ErrorList) {
        let path = file.text_at(&["path"]);
        if !path.is_empty() {
            self.take_path(path, whose, volume, errors);
        }
    }

    fn take_path(&mut self, path: &'v str, whose: &str, volume: &FieldValue<'_>, errors: &mut ErrorList) {
        if self.taken.add(path) {
            return;
        }
        self.clashes += 1;
        if self.clashes <= REPEATED_MAX {
            errors.push(volume.with_value(&whose.into()).invalid("conflicting duplicate paths"));
        }
    }
}

/// At least one of the files of a pod certificate, whose value is `source`.
fn certificate_files<'v>(
    certificate: &FieldValue<'_>,
    source: &'v Value,
    volume: &FieldValue<'_>,
    taken: &mut Paths<'v>,
    errors: &mut ErrorList,
) {
    let mut has_file = false;
    for member in ["credentialBundlePath", "keyPath", "certificateChainPath"] {
        let path = source.text_at(&[member]);
        if !path.is_empty() {
            has_file = true;
            paths::of_file(&certificate.get(member), errors);
            taken.take_path(path, path, volume, errors);
        }
    }

    if !has_file {
        let detail = "specify at least one of credentialBundlePath, keyPath, and certificateChainPath";
        errors.push(certificate.required(detail));
    }
}

fn service_account_token(
    token: &FieldValue<'_>,
    volume: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let period = token.get("expirationSeconds");
    if period.int() < TOKEN_MIN {
        errors.push(period.invalid("may not specify a duration less than 10 minutes"));
    }
    if period.int() > TOKEN_MAX {
        errors.push(period.invalid("may not specify a duration larger than 2^32 seconds"));
    }
    // kube-apiserver reports the path without the source.
    let path = token.get("path");
    let error_path = volume.error_path("path");
    let path = path.reported_at(&error_path);
    required(&path, errors);
    if paths::is_bad_file(path.text()) && !options.had(has_bad_token_path) {
        paths::of_file(&path, errors);
    }
}

/// Whether the old pod has an invalid path of a token, which was not validated at first.
fn has_bad_token_path(spec: &FieldValue<'_>) -> bool {
    let volumes = spec.get("volumes");
    let mut sources = volumes.list().iter().flat_map(|volume| volume.items_at(&["projected", "sources"]));
    sources.any(|source| paths::is_bad_file(source.text_at(&["serviceAccountToken", "path"])))
}
