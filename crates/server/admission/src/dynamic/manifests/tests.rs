//! Rules for the content of a directory.

use super::*;
use crate::dynamic::{MUTATING, VALIDATING};
use pintle_catalog::catalog;
use pintle_meta::{EffectiveVersion, FieldError, KubernetesVersion, Object};
use pintle_schema::ValidationContext;
use pintle_schema::validation::{ErrorList, FieldValue};

const API_VERSION: &str = "apiVersion: admissionregistration.k8s.io/v1";
const RULES: &str = "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]";

fn manifest(kind: &str, name: &str, members: &str) -> String {
    format!("{{{API_VERSION}, kind: {kind}, metadata: {{name: {name}.static.k8s.io}}, {members}}}")
}

/// File with one document. Without the comment, flow style would be read as JSON.
fn yaml(document: &str) -> String {
    format!("# YAML\n{document}\n")
}

fn policy(name: &str) -> String {
    let spec = format!(
        "spec: {{matchConstraints: {{resourceRules: {RULES}}}, validations: [{{expression: 'true'}}]}}"
    );
    manifest("ValidatingAdmissionPolicy", name, &spec)
}

fn binding(name: &str) -> String {
    let spec = format!("spec: {{policyName: {name}.static.k8s.io, validationActions: [Deny]}}");
    manifest("ValidatingAdmissionPolicyBinding", name, &spec)
}

fn webhook(client: &str) -> String {
    let settings = "name: a.example.com, sideEffects: None, admissionReviewVersions: [v1]";
    manifest(
        "MutatingWebhookConfiguration",
        "a",
        &format!("webhooks: [{{{settings}, clientConfig: {client}}}]"),
    )
}

fn files(texts: &[&str]) -> Files {
    let file = |(at, text): (usize, &&str)| (format!("{at}.yaml").into(), text.as_bytes().to_vec());
    Files(texts.iter().enumerate().map(file).collect())
}

#[test]
fn documents_and_lists_give_sorted_objects_with_defaults() {
    let documents = format!("---\n{}--- # next\r\n\n---\n{}---\n", yaml(&policy("c")), yaml(&binding("a")));
    let typed = format!("{{{API_VERSION}, kind: ValidatingAdmissionPolicyList, items: [{}]}}", policy("b"));
    let generic =
        format!("{{apiVersion: v1, kind: List, metadata: {{}}, items: [{}, {typed}]}}", policy("a"));

    let objects = files(&[&documents, &yaml(&generic)])
        .objects(&VALIDATING.policy_resources(), FeatureGates::default())
        .unwrap();

    let policies: Vec<&Value> = objects.of(VALIDATING.policies).map(|manifest| &manifest.object).collect();
    let names: Vec<&str> = policies.iter().map(|policy| policy.name()).collect();
    assert_eq!(names, ["a.static.k8s.io", "b.static.k8s.io", "c.static.k8s.io"]);
    assert!(policies.iter().all(|policy| policy.text_at(&["spec", "failurePolicy"]) == "Fail"));
    assert_eq!(objects.of(VALIDATING.bindings).count(), 1);
}

#[test]
fn one_invalid_file_fails_the_directory() {
    let in_spec =
        |manifest: String, member: &str| manifest.replace("spec: {", &format!("spec: {{{member}, "));

    for (text, problem) in [
        (format!("{}\n---\na: [", policy("b")), "yaml: "),
        ("metadata: {}".to_owned(), r#"unsupported resource type """#),
        (policy("b").replace("/v1", "/v1beta1"), "unsupported resource type"),
        (
            webhook("{url: 'https://127.0.0.1:1'}"),
            "expected ValidatingAdmissionPolicy or ValidatingAdmissionPolicyBinding",
        ),
        (in_spec(policy("b"), "typo: 1"), r#"unknown field "spec.typo""#),
        (in_spec(policy("b"), "validations: []"), r#"key "validations" already set"#),
        ("{apiVersion: a/b/c, kind: List}".to_owned(), r#"unsupported resource type "List""#),
        ("{apiVersion: v1, kind: List, item: []}".to_owned(), r#"unknown field "item""#),
        (format!("{{apiVersion: v1, kind: List, items: {}}}", policy("b")), "must be an array"),
        (policy("b").replace("'true'", "'1 +'"), "spec.validations[0].expression: Invalid value"),
        (policy("b").replace(".static", ""), r#"must have a name ending with ".static.k8s.io""#),
        (policy("a"), r#"duplicate name, previously seen in "0.yaml""#),
        (
            in_spec(policy("b"), "paramKind: {apiVersion: v1, kind: ConfigMap}"),
            "spec.paramKind is not supported",
        ),
        (
            in_spec(binding("a"), "paramRef: {name: a, parameterNotFoundAction: Deny}"),
            "spec.paramRef is not supported",
        ),
        (binding("b"), r#"policy "b.static.k8s.io" does not exist"#),
    ] {
        let error = files(&[&yaml(&policy("a")), &yaml(&text)])
            .objects(&VALIDATING.policy_resources(), FeatureGates::default())
            .unwrap_err()
            .to_string();
        assert!(error.starts_with(r#"error loading "1.yaml": "#), "{error}");
        assert!(error.contains(problem), "{problem}: {error}");
    }
}

#[test]
fn documents_are_split_and_parsed_as_in_kube_apiserver() {
    for (text, problem) in [
        ("", "the file is empty"),
        (" \n\n", "the file is empty"),
        ("# Licence\n", "has no object"),
        ("# Licence\n---\na: 1", "has no object"),
        ("---\n", "has no object"),
        ("a: 1\n---\n---\n", "has no object"),
        ("a: 1\n---\nnull", "has no object"),
        ("a: 1\n--- b: 1", "line 2: only a comment"),
        ("  a: 1\n  b: 1", "yaml: "),
        ("{a: 1}", "one JSON object"),
        ("{}\n{}", "one JSON object"),
        (r#"{"a": 1, "a": 2}"#, "already set"),
    ] {
        let error = objects::read_documents(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(problem), "{text}: {error}");
    }

    // YAML has no surrogate pairs.
    let read = objects::read_documents(br#"{"a": "\ud83d\ude00"}"#).unwrap();
    assert_eq!(read[0].text_at(&["a"]), "\u{1f600}");
}

#[test]
fn webhook_needs_a_url() {
    let load =
        |client| files(&[&yaml(&webhook(client))]).objects(&[MUTATING.webhooks], FeatureGates::default());

    load("{url: 'https://127.0.0.1:1'}").unwrap();
    let error = load("{service: {namespace: a, name: a}}").unwrap_err().to_string();
    assert!(error.contains("clientConfig.service is not supported"), "{error}");
}

#[test]
fn hash_ends_each_file_with_a_zero_byte() {
    assert_eq!(files(&["a", "b"]).hash(), ConfigReloads::hash(b"a\0b\0"));
    assert_eq!(files(&[]).hash(), "");
}

#[test]
fn path_must_be_that_of_a_directory() {
    let gates = FeatureGates::default().with(Gate::ManifestBasedAdmissionControlConfig, true);

    for (path, problem) in [
        (".", "must be an absolute file path"),
        ("/dev/null/a", "unable to read"),
        ("/dev/null", "must be a directory"),
    ] {
        let error = configured_path(&Value::from([("staticManifestsDir", path.into())]), gates).unwrap_err();
        assert!(error.to_string().contains(problem), "{error}");
    }
}

#[test]
fn reserved_name_is_an_error_only_for_a_create_with_the_gate() {
    let objects = files(&[&yaml(&policy("a")), &yaml(&binding("a"))])
        .objects(&VALIDATING.policy_resources(), FeatureGates::default())
        .unwrap();

    for plural in VALIDATING.policy_resources() {
        let resource = catalog().resources().iter().find(|resource| resource.names.plural == plural).unwrap();
        let object =
            FieldValue::root(&objects.of(plural).next().unwrap().object, &resource.versions[0].schema);
        let is_about_name = |error: &FieldError| error.path == "metadata.name";

        for has_gate in [false, true] {
            let gates = FeatureGates::default().with(Gate::ManifestBasedAdmissionControlConfig, has_gate);
            let ctx = ValidationContext { gates, ..ValidationContext::default() };
            let mut errors = ErrorList::new();

            resource.validation.validate_update(&object, &object, &ctx, &mut errors);
            assert!(!errors.iter().any(is_about_name));
            resource.validation.validate(&object, &ctx, &mut errors);
            assert_eq!(errors.iter().any(is_about_name), has_gate);
        }
        assert_eq!(resource.validation.warnings(&object, None).len(), 1);
    }
}

#[test]
fn expressions_can_use_what_the_version_of_the_server_has() {
    for (minor, expression, is_valid) in [
        (36, "'[1].includes(1)'", false),
        (37, "'[1].includes(1)'", true),
        (36, "'duration(1 + 1) == duration(1 + 1)'", true),
        (37, "'duration(1 + 1) == duration(1 + 1)'", false),
    ] {
        let emulation = KubernetesVersion::new(minor);
        let version = EffectiveVersion { emulation, min_compatibility: emulation };
        let gates = FeatureGates::new(version, [(Gate::ManifestBasedAdmissionControlConfig, true)]);

        let text = yaml(&policy("a").replace("'true'", expression));
        let loaded = files(&[&text]).objects(&VALIDATING.policy_resources(), gates);
        assert_eq!(loaded.is_ok(), is_valid, "{expression} as 1.{minor}");
    }
}
