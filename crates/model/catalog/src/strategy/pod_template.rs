//! Defaults that pods and pod templates have in common.

use crate::feature_gates::{FeatureGates, Gate};
use crate::fields::{at_mut, definition, items_mut, set};
use pintle_meta::Value;
use pintle_schema::FieldMask;

/// Path of the pod spec in most workloads.
pub(super) const POD_SPEC: [&str; 3] = ["spec", "template", "spec"];
/// Lists of containers of a pod spec.
pub(super) const CONTAINERS: [&str; 3] = ["containers", "initContainers", "ephemeralContainers"];

/// Annotations that `initContainers` replaced; they are always dropped.
const OUTDATED: [&str; 4] = [
    "pod.beta.kubernetes.io/init-containers",
    "pod.alpha.kubernetes.io/init-containers",
    "pod.beta.kubernetes.io/init-container-statuses",
    "pod.alpha.kubernetes.io/init-container-statuses",
];

/// Fields that [`default_template`] reads, and the labels that other defaults copy.
pub(super) const INPUTS: FieldMask = FieldMask::At(&[
    ("metadata", FieldMask::At(&[("annotations", FieldMask::Whole), ("labels", FieldMask::Whole)])),
    (
        "spec",
        FieldMask::At(&[
            ("volumes", VOLUME_INPUTS),
            ("containers", CONTAINER_INPUTS),
            ("initContainers", CONTAINER_INPUTS),
            ("ephemeralContainers", CONTAINER_INPUTS),
            ("serviceAccountName", FieldMask::Whole),
            ("serviceAccount", FieldMask::Whole),
        ]),
    ),
]);
/// Fields of a container that it reads.
pub(super) const CONTAINER_INPUTS: FieldMask = FieldMask::At(&[("imagePullPolicy", FieldMask::Whole)]);
/// Fields of a volume that it reads.
pub(super) const VOLUME_INPUTS: FieldMask = FieldMask::Among(&[("image", FieldMask::Whole)]);

/// Sets the defaults of the pod template at `path`.
pub(super) fn default_template(object: &mut Value, path: &[&str], gates: FeatureGates) {
    drop_outdated(object, &[path, &["metadata"]].concat());
    default_spec(object, &[path, &["spec"]].concat(), gates);
}

/// Sets the defaults of the pod spec at `path` that depend on other fields.
pub(super) fn default_spec(object: &mut Value, path: &[&str], gates: FeatureGates) {
    let Some(spec) = object.at(path) else { return };
    let has_incomplete_volume = has_incomplete_volume(spec, gates);
    let account = account_to_set(spec);
    let is_incomplete = CONTAINERS.map(|list| spec.items_at(&[list]).iter().any(lacks_policy));
    // Editing copies shared values, so a spec that has all defaults is left alone.
    if !has_incomplete_volume && account.is_none() && is_incomplete == [false; 3] {
        return;
    }

    let Some(spec) = at_mut(object, path) else { return };
    if has_incomplete_volume {
        for volume in items_mut(spec, &["volumes"]) {
            default_volume(volume, gates);
        }
    }

    for (list, is_incomplete) in CONTAINERS.into_iter().zip(is_incomplete) {
        if is_incomplete {
            for container in items_mut(spec, &[list]) {
                default_policy(container, list);
            }
        }
    }

    if let Some(account) = account {
        let ty = definition("io.k8s.api.core.v1.PodSpec");
        set(ty, spec, "serviceAccountName", account.clone());
        set(ty, spec, "serviceAccount", account);
    }
}

/// Drops obsolete annotations from the metadata at `path`.
pub(super) fn drop_outdated(object: &mut Value, path: &[&str]) {
    let annotations = object.at(path).and_then(|meta| meta.get("annotations")).and_then(Value::as_map);
    if !annotations.is_some_and(|map| OUTDATED.iter().any(|key| map.contains_key(key))) {
        return;
    }

    let Some(Value::Map(meta)) = at_mut(object, path) else { return };
    if let Some(Value::Map(annotations)) = meta.get_mut("annotations") {
        annotations.retain(|key, _| !OUTDATED.contains(&key));
        if annotations.is_empty() {
            meta.remove("annotations");
        }
    }
}

/// Table cells with the names and images of the containers of a pod spec.
pub(super) fn names_and_images(spec: Option<&Value>) -> [Value; 2] {
    let containers = spec.map_or(&[][..], |spec| spec.items_at(&["containers"]));
    ["name", "image"].map(|member| {
        let texts: Vec<&str> = containers.iter().map(|container| container.text_at(&[member])).collect();
        texts.join(",").into()
    })
}

/// `serviceAccount` is a deprecated alias of `serviceAccountName`; both have the same value.
fn account_to_set(spec: &Value) -> Option<Value> {
    let name = spec.text_at(&["serviceAccountName"]);
    let alias = spec.text_at(&["serviceAccount"]);
    if name == alias {
        return None;
    }

    let account = if name.is_empty() { alias } else { name };
    Some(account.into())
}

fn has_incomplete_volume(spec: &Value, gates: FeatureGates) -> bool {
    spec.items_at(&["volumes"])
        .iter()
        .any(|volume| is_without_source(volume) || lacks_image_policy(volume, gates))
}

fn is_without_source(volume: &Value) -> bool {
    volume.as_map().is_some_and(|map| map.iter().all(|(key, value)| key == "name" || value.is_null()))
}

fn lacks_image_policy(volume: &Value, gates: FeatureGates) -> bool {
    volume.get("image").is_some_and(|image| !image.is_null() && image.text_at(&["pullPolicy"]).is_empty())
        && gates.is_enabled(Gate::ImageVolume)
}

/// Upstream: core/v1.SetDefaults_Volume
fn default_volume(volume: &mut Value, gates: FeatureGates) {
    if is_without_source(volume) {
        set(definition("io.k8s.api.core.v1.Volume"), volume, "emptyDir", Value::map());
    }

    if lacks_image_policy(volume, gates)
        && let Some(image) = at_mut(volume, &["image"])
    {
        let policy = pull_policy(image.text_at(&["reference"]));
        set(definition("io.k8s.api.core.v1.ImageVolumeSource"), image, "pullPolicy", policy);
    }
}

fn lacks_policy(container: &Value) -> bool {
    container.text_at(&["imagePullPolicy"]).is_empty()
}

fn default_policy(container: &mut Value, list: &str) {
    if lacks_policy(container) {
        let ty = match list {
            "ephemeralContainers" => definition("io.k8s.api.core.v1.EphemeralContainer"),
            _ => definition("io.k8s.api.core.v1.Container"),
        };
        let policy = pull_policy(container.text_at(&["image"]));
        set(ty, container, "imagePullPolicy", policy);
    }
}

/// Default pull policy: Always for the tag `latest`, which is also the default tag. An image reference
/// (`[DOMAIN/]PATH[:TAG][@DIGEST]`) is parsed only as far as this needs it.
fn pull_policy(image: &str) -> &'static str {
    if tag(image).is_some_and(|tag| tag == "latest") { "Always" } else { "IfNotPresent" }
}

/// Tag of an image; `latest` if it has neither tag nor digest, `None` if the image reference is invalid.
fn tag(image: &str) -> Option<&str> {
    // 64 hexadecimal digits are the ID of an image, which is not a reference.
    if image.len() == 64 && image.bytes().all(|byte| matches!(byte, b'a'..=b'f' | b'0'..=b'9')) {
        return None;
    }

    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    let (domain, rest) = split_domain(name);
    let (path, tag) = rest.split_once(':').map_or((rest, None), |(path, tag)| (path, Some(tag)));

    let length = domain.unwrap_or(IMPLIED_DOMAIN).len() + 1 + path.len();
    let is_valid = domain.is_none_or(is_domain)
        && length <= NAME_MAX
        && path.split('/').all(is_component)
        && tag.is_none_or(is_tag)
        && digest.is_none_or(is_digest);
    if !is_valid {
        return None;
    }

    let default_tag = if digest.is_some() { "" } else { "latest" };
    Some(tag.unwrap_or(default_tag))
}

/// Default domain.
const IMPLIED_DOMAIN: &str = "docker.io";
/// Characters of domain and path.
const NAME_MAX: usize = 255;

/// The first part is a domain if it has a dot, a port or uppercase letters, or is `localhost`.
fn split_domain(name: &str) -> (Option<&str>, &str) {
    match name.split_once('/') {
        Some((first, rest))
            if first.contains(['.', ':']) || first == "localhost" || first.to_lowercase() != first =>
        {
            (Some(first), rest)
        }
        _ => (None, name),
    }
}

fn is_domain(text: &str) -> bool {
    let (host, port) = match text.rfind(':') {
        Some(index) if !text.ends_with(']') => (&text[..index], Some(&text[index + 1..])),
        _ => (text, None),
    };

    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    let is_label = |label: &str| {
        let is_label_byte = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty()
            && label.bytes().all(is_label_byte)
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let is_ipv6_address = |host: &str| {
        let inside = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        inside.is_some_and(|inside| inside.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b':'))
    };

    port.is_none_or(is_port) && (is_ipv6_address(host) || host.split('.').all(is_label))
}

/// Lowercase letters and digits, separated by `.`, `_`, `__` or dashes.
fn is_component(text: &str) -> bool {
    let is_alphanumeric = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let is_separator =
        |run: &[u8]| matches!(run, b"." | b"_" | b"__") || run.iter().all(|byte| *byte == b'-');

    let bytes = text.as_bytes();
    bytes.first().is_some_and(is_alphanumeric)
        && bytes.last().is_some_and(is_alphanumeric)
        && bytes.split(is_alphanumeric).filter(|run| !run.is_empty()).all(is_separator)
}

fn is_tag(text: &str) -> bool {
    let is_word_byte = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    text.len() <= 128
        && text.bytes().next().is_some_and(is_word_byte)
        && text.bytes().all(|byte| is_word_byte(byte) || matches!(byte, b'.' | b'-'))
}

fn is_digest(text: &str) -> bool {
    let (length, value) = match text.split_once(':') {
        Some(("sha256", value)) => (64, value),
        Some(("sha384", value)) => (96, value),
        Some(("sha512", value)) => (128, value),
        _ => return false,
    };
    value.len() == length && value.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::{parse, to_json};

    #[test]
    fn defaults_are_idempotent() {
        for (spec, expected) in [
            (r#"{}"#, r#"{}"#),
            (r#"{"volumes":[{"name":"a"}]}"#, r#"{"volumes":[{"name":"a","emptyDir":{}}]}"#),
            (
                r#"{"volumes":[{"name":"a","hostPath":{"path":"/"}}]}"#,
                r#"{"volumes":[{"name":"a","hostPath":{"path":"/"}}]}"#,
            ),
            (
                r#"{"volumes":[{"name":"a","image":{"reference":"r"}}]}"#,
                r#"{"volumes":[{"name":"a","image":{"reference":"r","pullPolicy":"Always"}}]}"#,
            ),
            (
                r#"{"initContainers":[{"name":"a","image":"i:1","tty":true}],"containers":[{"name":"b"}]}"#,
                r#"{"initContainers":[{"name":"a","image":"i:1","imagePullPolicy":"IfNotPresent","tty":true}],"containers":[{"name":"b","imagePullPolicy":"IfNotPresent"}]}"#,
            ),
            (
                r#"{"serviceAccount":"a","nodeName":"n"}"#,
                r#"{"serviceAccountName":"a","serviceAccount":"a","nodeName":"n"}"#,
            ),
            (
                r#"{"serviceAccountName":"a","serviceAccount":"b"}"#,
                r#"{"serviceAccountName":"a","serviceAccount":"a"}"#,
            ),
        ] {
            let mut object = Value::from([("spec", parse(spec.as_bytes()).unwrap())]);
            for _ in 0..2 {
                default_spec(&mut object, &["spec"], FeatureGates::default());
                assert_eq!(String::from_utf8(to_json(&object["spec"])).unwrap(), expected);
            }
        }
    }

    #[test]
    fn image_volume_gets_no_pull_policy_without_its_gate() {
        let mut object = parse(br#"{"spec":{"volumes":[{"image":{}},{}]}}"#).unwrap();
        default_spec(&mut object, &["spec"], FeatureGates::default().with(Gate::ImageVolume, false));
        assert_eq!(to_json(&object), br#"{"spec":{"volumes":[{"image":{}},{"emptyDir":{}}]}}"#);
    }

    #[test]
    fn drops_obsolete_annotations() {
        let mut object = parse(
            br#"{"template":{"metadata":{"annotations":{"pod.beta.kubernetes.io/init-containers":"x"}}}}"#,
        )
        .unwrap();
        default_template(&mut object, &["template"], FeatureGates::default());
        assert_eq!(to_json(&object), br#"{"template":{"metadata":{}}}"#);
    }

    #[test]
    fn only_latest_tag_is_always_pulled() {
        let digest = format!("a@sha256:{}", "0".repeat(64));
        let latest_and_digest = format!("a:latest@sha256:{}", "0".repeat(64));
        for (image, policy) in [
            ("nginx", "Always"),
            ("nginx:latest", "Always"),
            ("nginx:1.25", "IfNotPresent"),
            ("registry.example.com:5000/a/b", "Always"),
            ("registry.example.com:5000/a/b:v1", "IfNotPresent"),
            ("localhost/a:latest", "Always"),
            ("[2001:db8::1]:5000/a", "Always"),
            ("", "IfNotPresent"),
            ("Nginx", "IfNotPresent"),
            ("Nginx:latest", "IfNotPresent"),
            ("HOST/a", "Always"),
            ("a b", "IfNotPresent"),
            ("a__b/c-d.e", "Always"),
            ("a___b", "IfNotPresent"),
            ("a:", "IfNotPresent"),
            ("a/", "IfNotPresent"),
            (&"0".repeat(64), "IfNotPresent"),
            (&digest, "IfNotPresent"),
            (&latest_and_digest, "Always"),
            ("a@sha256:0", "IfNotPresent"),
        ] {
            assert_eq!(pull_policy(image), policy, "{image}");
        }
    }
}
