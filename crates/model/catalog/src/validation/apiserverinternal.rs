//! Validation of StorageVersion (internal.apiserver.k8s.io): the versions in which each API server encodes, decodes and
//! serves a resource.

use pintle_meta::{FieldError, names};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta};

/// Validation of a kind in this group; `None` if only its metadata is validated.
pub(super) fn of(kind: &str) -> Option<Box<dyn Validation>> {
    Some(match kind {
        "StorageVersion" => Box::new(StorageVersion),
        _ => return None,
    })
}

/// internal.apiserver.k8s.io StorageVersion.
#[derive(Debug)]
struct StorageVersion;

impl Validation for StorageVersion {
    /// Upstream: apiserverinternal.ValidateStorageVersion
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(
            object,
            &ValidationContext { name_check: |name, _| name_errors(name), ..*ctx },
            errors,
        );
        validate_storage_version_status(&object.get("status"), errors);
    }

    /// Upstream: apiserverinternal.ValidateStorageVersionStatusUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        _old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        if ctx.subresource == "status" {
            validate_storage_version_status(&object.get("status"), errors);
        }
    }
}

/// The name must be `GROUP.RESOURCE`.
fn name_errors(name: &str) -> Vec<String> {
    let Some((group, resource)) = name.rsplit_once('.') else {
        return vec!["name must be in the form of <group>.<resource>".to_owned()];
    };
    let groups = names::dns1123_subdomain(group).into_iter().map(|text| format!("the group segment {text}"));
    let resources = names::dns1035_label(resource).into_iter();
    groups.chain(resources.map(|text| format!("the resource segment {text}"))).collect()
}

/// Upstream: apiserverinternal.validateStorageVersionStatus
fn validate_storage_version_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    let servers = status.get("storageVersions");
    let mut ids = Lookup::new();
    for (server, value) in servers.items().zip(servers.list()) {
        let id = server.get("apiServerID");
        if !ids.add(value.text_at(&["apiServerID"])) {
            errors.push(id.duplicate());
        }
        validate_server_storage_version(&server, errors);
    }

    validate_common_version(&servers, &status.get("commonEncodingVersion"), errors);
    validate_conditions(status, errors);
}

/// Upstream: apiserverinternal.validateServerStorageVersion
fn validate_server_storage_version(server: &FieldValue<'_>, errors: &mut ErrorList) {
    let id = server.get("apiServerID");
    let encoding_version = server.get("encodingVersion");
    let decodable_versions = server.get("decodableVersions");
    let served_versions = server.get("servedVersions");

    errors.extend(id.each_invalid(names::dns1123_subdomain(id.text())));
    validate_api_version(&encoding_version, errors);
    decodable_versions.items().for_each(|version| validate_api_version(&version, errors));

    if !decodable_versions.items().any(|version| version.text() == encoding_version.text()) {
        let detail = format!("decodableVersions must include encodingVersion {}", encoding_version.text());
        errors.push(decodable_versions.invalid(detail));
    }

    let decodable =
        Lookup::of(decodable_versions.list().iter().map(|version| version.as_str().unwrap_or_default()));
    for version in served_versions.items() {
        validate_api_version(&version, errors);
        if !decodable.has(version.text()) {
            let version_names: Vec<&str> = decodable_versions.items().map(|version| version.text()).collect();
            let errors_before = errors.len();
            errors.push(version.invalid(format!(
                "individual served version : {} must be included in decodableVersions : [{}]",
                version.text(),
                version_names.join(" ")
            )));
            // Each error repeats the whole list, so stop at the first one that is dropped for its size.
            if errors.len() == errors_before {
                break;
            }
        }
    }
}

/// `commonEncodingVersion`: set if all servers encode in the same version.
///
/// Upstream: apiserverinternal.validateCommonVersion
fn validate_common_version(
    servers: &FieldValue<'_>,
    common_version: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let mut versions = servers.list().iter().map(|server| server.text_at(&["encodingVersion"]));
    let first = versions.next();
    let actual = first.filter(|first| versions.all(|version| version == *first));

    match (actual, common_version.is_set()) {
        (None, true) => errors.push(common_version.invalid(
            "should be nil if servers do not agree on the same encoding version, or if there is no server reporting the supported versions yet",
        )),
        (Some(actual), false) => {
            errors.push(common_version.invalid(format!("the common encoding version is {actual}")));
        }
        (Some(actual), true) if actual != common_version.text() => {
            errors.push(common_version.invalid(format!("the actual common encoding version is {actual}")));
        }
        _ => {}
    }
}

/// kube-apiserver reports the path `status[0]`, and shows the type where the status is invalid.
///
/// Upstream: apiserverinternal.validateStorageVersionCondition
fn validate_conditions(status: &FieldValue<'_>, errors: &mut ErrorList) {
    let conditions = status.get("conditions");
    for (index, condition) in conditions.items().enumerate() {
        let ty = condition.get("type");
        let path = |member: &str| format!("{}[{index}].{member}", status.path());
        let invalid = |member: &str, detail: String| FieldError::invalid(path(member), ty.value(), detail);

        let earlier = &conditions.list()[..index];
        if let Some(other_index) = earlier.iter().rposition(|other| other.get("type") == Some(ty.value())) {
            let detail = format!(
                "the type of the condition is not unique, it also appears in conditions[{other_index}]"
            );
            errors.push(invalid("type", detail));
        }

        errors.extend(names::qualified_name(ty.text()).into_iter().map(|text| invalid("type", text)));
        let messages = names::qualified_name(condition.get("status").text());
        errors.extend(messages.into_iter().map(|text| invalid("status", text)));

        for member in ["reason", "message"] {
            if condition.get(member).text().is_empty() {
                errors.push(FieldError::required(path(member), ""));
            }
        }
    }
}

/// `v1` or `group/v1`
fn validate_api_version(field: &FieldValue<'_>, errors: &mut ErrorList) {
    let messages = api_version_errors(field.text());
    if !messages.is_empty() {
        errors.push(field.invalid(messages.join(",")));
    }
}

fn api_version_errors(text: &str) -> Vec<String> {
    let part_errors = |name: &str, text: &str, rule: fn(&str) -> Vec<String>| match text {
        "" => vec![format!("{name} part: must be non-empty")],
        _ => rule(text).into_iter().map(|message| format!("{name} part: {message}")).collect(),
    };

    match text.split_once('/') {
        None => part_errors("version", text, names::dns1035_label),
        Some((_, rest)) if rest.contains('/') => {
            let rule = "a DNS-1035 label, which must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character";
            let message = names::regex_message(rule, "^[a-z]([-a-z0-9]*[a-z0-9])?$", &["my-name", "abc-123"]);
            vec![format!(
                "an apiVersion is {message} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyVersion')"
            )]
        }
        Some((group, version)) => {
            let mut messages = part_errors("group", group, names::dns1123_subdomain);
            messages.extend(part_errors("version", version, names::dns1035_label));
            messages
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{check_create, check_update};

    const KIND: &str = "internal.apiserver.k8s.io/v1alpha1/StorageVersion";

    #[test]
    fn name_is_group_and_resource() {
        check_create(KIND, r#"{"metadata":{"name":"apps.deployments"}}"#, &[]);
        check_create(
            KIND,
            r#"{"metadata":{"name":"a"}}"#,
            &["metadata.name: Invalid value: \"a\": name must be in the form of <group>.<resource>"],
        );
    }

    #[test]
    fn decodable_versions_include_encoding_version() {
        check_update(
            KIND,
            "status",
            "{}",
            r#"{"status":{"storageVersions":[{"apiServerID":"a","encodingVersion":"v1","decodableVersions":["v1"]},
                {"apiServerID":"a","encodingVersion":"v2","decodableVersions":["a/","v1"],"servedVersions":["v3"]}],
                "commonEncodingVersion":"v1"}}"#,
            &[
                "status.storageVersions[1].apiServerID: Duplicate value: \"a\"",
                "status.storageVersions[1].decodableVersions[0]: Invalid value: \"a/\": version part: must be non-empty",
                "status.storageVersions[1].decodableVersions: Invalid value: [\"a/\",\"v1\"]: decodableVersions must include encodingVersion v2",
                "status.storageVersions[1].servedVersions[0]: Invalid value: \"v3\": individual served version : v3 must be included in decodableVersions : [a/ v1]",
                "status.commonEncodingVersion: Invalid value: \"v1\": should be nil if servers do not agree on the same encoding version, or if there is no server reporting the supported versions yet",
            ],
        );
    }
}
