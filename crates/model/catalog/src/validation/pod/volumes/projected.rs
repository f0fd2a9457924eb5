//! Volumes of files: those of secrets, config maps and the downward API, and `projected`, which has files of several
//! such sources, and certificates, in one directory.

use super::{is_invalid_file_path, validate_local_non_reserved_path};
use crate::validation::certificates::{
    lifetime_range, trust_bundle_name, validate_signer_name, validate_user_annotations,
};
use crate::validation::field_rules::{required, validate_enum};
use crate::validation::pod::steps::{REPEATED_MAX, validate_id};
use crate::validation::pod::{PodOptions, references};
use pintle_meta::Value;
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, validate_label_selector};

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
    validate_default_mode_and_user(volume, errors);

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
                validate_key_to_path(&item, errors);
                paths.add_file(file, value.text_at(&["name"]), volume, errors);
            }
        }

        for (file, value) in downward_api.get("items").items().zip(value.items_at(&["downwardAPI", "items"]))
        {
            // kube-apiserver reports the source, not the file.
            validate_downward_api_volume_file(&file.reported_at(&downward_api), errors);
            paths.add_file(value, value.text_at(&["path"]), volume, errors);
        }

        if token.is_set() {
            validate_service_account_token(&token, volume, options, errors);
        }
        if bundle.is_set() {
            validate_cluster_trust_bundle(&bundle, errors);
            let path = value.text_at(&["clusterTrustBundle", "path"]);
            paths.add(path, path, volume, errors);
        }
        if certificate.is_set() {
            validate_pod_certificate(&certificate, errors);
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
            validate_local_non_reserved_path(&certificate.get(member), errors);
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
    if is_invalid_file_path(path.text()) && !options.old_matches(has_invalid_token_path) {
        validate_local_non_reserved_path(&path, errors);
    }

    validate_id(&token.get("user"), errors);
}

/// Whether the old pod has an invalid path of a token, which was not validated at first.
fn has_invalid_token_path(spec: &FieldValue<'_>) -> bool {
    let volumes = spec.get("volumes");
    let mut sources = volumes.list().iter().flat_map(|volume| volume.items_at(&["projected", "sources"]));
    sources.any(|source| is_invalid_file_path(source.text_at(&["serviceAccountToken", "path"])))
}

const KEY_TYPES: [&str; 6] = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];

/// One bundle by its name, or those of a signer. It is the source `clusterTrustBundle` of a projected volume.
///
/// Upstream: core.validateProjectionSources
fn validate_cluster_trust_bundle(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let name = source.get("name");
    let signer = source.get("signerName");
    let selector = source.get("labelSelector");

    match (name.is_set(), signer.is_set()) {
        (true, true) => errors.push(source.invalid("only one of name and signerName may be used")),
        (true, false) => {
            validate_bundle_name(&name, errors);
            if selector.is_set() {
                errors.push(selector.invalid("labelSelector must be unset if name is specified"));
            }
        }
        (false, true) => {
            if signer.is_empty() {
                errors.push(signer.required("must be a valid signer name"));
            }
            validate_signer_name(&signer, errors);
            validate_label_selector(&selector, false, errors);
        }
        (false, false) => errors.push(source.required("either name or signerName must be specified")),
    }

    let path = source.get("path");
    required(&path, errors);
    validate_id(&source.get("user"), errors);
    validate_local_non_reserved_path(&path, errors);
}

/// What precedes the last colon is the signer.
fn validate_bundle_name(name: &FieldValue<'_>, errors: &mut ErrorList) {
    if name.is_empty() {
        errors.push(name.required("must be a valid object name"));
    }

    let (prefix, _) = name.text().rsplit_once(':').unwrap_or_default();
    for message in trust_bundle_name(&prefix.replace(':', "/"), name.text(), false) {
        errors.push(name.invalid(format!("not a valid clustertrustbundlename: {message}")));
    }
}

/// Signer, key and lifetime of a certificate that the kubelet requests for the pod.
fn validate_pod_certificate(source: &FieldValue<'_>, errors: &mut ErrorList) {
    let signer = source.get("signerName");
    validate_signer_name(&signer, errors);
    validate_user_annotations(&source.get("userAnnotations"), errors);
    validate_id(&source.get("user"), errors);

    validate_enum(&source.get("keyType"), &KEY_TYPES, errors);

    let lifetime = source.get("maxExpirationSeconds");
    if !lifetime.is_set() {
        return;
    }
    let (min, max) = lifetime_range(signer.text()).into_inner();
    if lifetime.int() < min {
        errors.push(lifetime.invalid(format!("if provided, maxExpirationSeconds must be >= {min}")));
    }
    if lifetime.int() > max {
        errors.push(lifetime.invalid(format!("if provided, maxExpirationSeconds must be <= {max}")));
    }
}

/// Fields of the pod that files support.
const FIELD_PATHS: [&str; 5] =
    ["metadata.annotations", "metadata.labels", "metadata.name", "metadata.namespace", "metadata.uid"];

/// `secret`.
///
/// Upstream: core.validateSecretVolumeSource
pub(super) fn validate_secret_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("secretName"), errors);
    validate_default_mode_and_user(source, errors);
    source.get("items").items().for_each(|item| validate_key_to_path(&item, errors));
}

/// `configMap`.
///
/// Upstream: core.validateConfigMapVolumeSource
pub(super) fn validate_config_map_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&source.get("name"), errors);
    validate_default_mode_and_user(source, errors);
    source.get("items").items().for_each(|item| validate_key_to_path(&item, errors));
}

/// `downwardAPI`.
///
/// Upstream: core.validateDownwardAPIVolumeSource
pub(super) fn validate_downward_api_volume_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_default_mode_and_user(source, errors);
    // kube-apiserver reports the source, not the file.
    for item in source.get("items").items() {
        validate_downward_api_volume_file(&item.reported_at(source), errors);
    }
}

/// Permissions and owner of the files that have none of their own.
fn validate_default_mode_and_user(source: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_file_mode(&source.get("defaultMode"), errors);
    validate_id(&source.get("defaultUser"), errors);
}

/// File permissions.
fn validate_file_mode(mode: &FieldValue<'_>, errors: &mut ErrorList) {
    if mode.is_set() && !(0..=0o777).contains(&mode.int()) {
        errors.push(mode.invalid("must be a number between 0 and 0777 (octal), both inclusive"));
    }
}

/// Key that becomes a file.
///
/// Upstream: core.validateKeyToPath
fn validate_key_to_path(item: &FieldValue<'_>, errors: &mut ErrorList) {
    required(&item.get("key"), errors);
    validate_file_path(&item.get("path"), errors);
    validate_file_mode(&item.get("mode"), errors);
    validate_id(&item.get("user"), errors);
}

/// File of the downward API.
///
/// Upstream: core.validateDownwardAPIVolumeFile
fn validate_downward_api_volume_file(file: &FieldValue<'_>, errors: &mut ErrorList) {
    validate_file_path(&file.get("path"), errors);

    let field_ref = file.get("fieldRef");
    let resource_field_ref = file.get("resourceFieldRef");
    if field_ref.is_set() {
        references::validate_object_field_selector(&field_ref, &FIELD_PATHS, errors);
        if resource_field_ref.is_set() {
            let detail = "fieldRef and resourceFieldRef can not be specified simultaneously";
            errors.push(file.with_value(&"resource".into()).invalid(detail));
        }
    } else if resource_field_ref.is_set() {
        references::validate_container_resource_field_selector(&resource_field_ref, true, errors);
    } else {
        errors.push(file.required("one of fieldRef and resourceFieldRef is required"));
    }

    validate_file_mode(&file.get("mode"), errors);
    validate_id(&file.get("user"), errors);
}

fn validate_file_path(path: &FieldValue<'_>, errors: &mut ErrorList) {
    required(path, errors);
    validate_local_non_reserved_path(path, errors);
}
