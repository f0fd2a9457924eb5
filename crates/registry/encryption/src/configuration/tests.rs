//! Decoding and validation of the file.

use super::*;
use std::time::Duration;

const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n";
/// 32 bytes.
const SECRET: &str = "b25seSBmb3IgdGVzdHM6IGFlc2NiYywgMzIgYnl0ZXM=";

fn rules(text: &str) -> Result<Vec<Rule>, String> {
    ConfigFile::new(Path::new("keys.yaml"), text.into()).rules().map_err(|error| error.reason)
}

fn with_providers(providers: &str) -> String {
    format!("{HEAD}resources: [{{resources: [secrets], providers: [{providers}]}}]")
}

/// One entry for each list of resources.
fn with_resources(lists: &[&str]) -> String {
    let entry = |list: &&str| format!("{{resources: [{list}], providers: [identity: {{}}]}}");
    format!("{HEAD}resources: [{}]", lists.iter().map(entry).collect::<Vec<_>>().join(", "))
}

#[track_caller]
fn assert_rejected(text: &str, part: &str) {
    let error = rules(text).err().expect(text);
    assert!(error.contains(part), "{error}");
    assert!(!error.contains(&SECRET[..20]), "{error}");
}

#[test]
fn files_of_distributions_are_accepted() {
    let talos = format!(
        "apiVersion: v1\nkind: EncryptionConfig\nresources:\n- resources: [secrets]\n  providers:\n  \
         - secretbox: {{keys: [{{name: key2, secret: {SECRET}}}]}}\n  - identity: {{}}\n"
    );
    let k3s = r#"{"kind":"EncryptionConfiguration","apiVersion":"apiserver.config.k8s.io/v1","resources":[{"resources":
        ["secrets"],"providers":[{"aescbc":{"keys":[{"name":"k-03:04:05Z","secret":"SECRET"}]}},{"identity":{}}]}]}"#;
    for text in [talos, k3s.replace("SECRET", SECRET)] {
        let rules = rules(&text).unwrap();
        assert!(matches!(rules[0].providers[..], [ProviderSettings::Key(_), ProviderSettings::Identity]));
    }
}

#[test]
fn kms_has_a_socket_and_a_timeout() {
    for (settings, socket, seconds) in [
        ("endpoint: 'unix:///run/a%20b.sock'", "/run/a b.sock", 3),
        ("endpoint: 'unix:///@name', timeout: 1m", "@name", 60),
    ] {
        let rules = rules(&with_providers(&format!("kms: {{apiVersion: v2, name: a, {settings}}}"))).unwrap();
        let expected = KmsSettings {
            name: "a".to_owned(),
            socket: socket.to_owned(),
            timeout: Duration::from_secs(seconds),
        };
        assert!(matches!(&rules[0].providers[..], [ProviderSettings::Kms(kms)] if *kms == expected));
    }
}

#[test]
fn invalid_documents_are_rejected() {
    assert_rejected("", "the file is empty");
    assert_rejected("apiVersion: v1\nkind: EncryptionConfiguration", "no kind \"EncryptionConfiguration\"");
    assert_rejected(HEAD, "resources: Required value: at least one resources is required");
    assert_rejected(&format!("{HEAD}resource: []"), "unknown field \"resource\"");
}

#[test]
fn invalid_resources_are_rejected() {
    let cases: [(&[&str], &str); 13] = [
        (&[""], "at least one resources[0].resources is required"),
        (&["Secrets"], "resources[0].resources[0]: Invalid value: \"Secrets\": resource name should not"),
        (&["'*'"], "use '*.' to encrypt"),
        (&["serviceipallocations"], "do not have REST API/s"),
        (&["events.events.k8s.io"], "Use 'events' instead"),
        (&["ingresses.extensions"], "'extensions' group has been removed"),
        (&["'secrets.*'"], "across groups is not supported"),
        (&["secrets, secrets."], "cannot be specified multiple times"),
        (&["secrets, '*.'"], "using overlapping resources"),
        (&["'*.*', deployments.apps"], "using overlapping resources"),
        (&["'*.'", "secrets"], "resource \"secrets\" is masked by earlier rule \"*.\""),
        (&["'*.apps'", "'*.apps'"], "resource \"*.apps\" is masked by earlier rule \"*.apps\""),
        (&["'*.*'", "'*.'"], "resource \"*.\" is masked by earlier rule \"*.*\""),
    ];
    for (lists, part) in cases {
        assert_rejected(&with_resources(lists), part);
    }

    assert!(rules(&with_resources(&["secrets", "secrets, '*.apps'", "'*.'", "'*.*'"])).is_ok());
}

#[test]
fn names_that_would_encrypt_nothing_are_rejected() {
    for (list, part) in [
        (
            "secret",
            "resources[0].resources[0]: Invalid value: \"secret\": matches no resource; write \"secrets\"",
        ),
        ("secrets, deployments", "write \"deployments.apps\""),
        ("secrets.v1", "write \"secrets\""),
        ("role.rbac.authorization.k8s.io", "write \"roles.rbac.authorization.k8s.io\""),
        ("'*.app'", "names no API group"),
        ("'secrets,configmaps'", "matches no resource"),
    ] {
        assert_rejected(&with_resources(&[list]), part);
    }
    assert_rejected(
        &format!("{}\n---\n{}", with_resources(&["pods"]), with_resources(&["secrets"])),
        "second document",
    );

    assert!(
        rules(&with_resources(&["widgets.example.com, '*.example.org', podsecuritypolicies.policy"])).is_ok()
    );
}

#[test]
fn invalid_keys_are_rejected_without_their_secrets() {
    for (providers, part) in [
        ("", "at least one resources[0].providers is required"),
        ("identity: null", "provider does not contain any of the expected providers"),
        ("{identity: {}, aescbc: {keys: [{name: a, secret: SECRET}]}}", "more than one provider"),
        ("aesgcm: {}", "resources[0].providers[0].aesgcm.keys: Required value"),
        ("aescbc: {keys: [secret: SECRET]}", "keys[0].name: Required value"),
        ("aescbc: {keys: [name: a]}", "keys[0].secret: Required value"),
        ("aescbc: {keys: [{name: a, secret: SECRET=}]}", "\"REDACTED\": secrets must be base64 encoded"),
        ("aescbc: {keys: [{name: a, secret: YWJj}]}", "got 3, expected one of [16 24 32]"),
        ("secretbox: {keys: [{name: a, secret: dGVzdHM6IDE2IGIsIGNiYw==}]}", "got 16, expected one of [32]"),
        ("aescbc: {keys: [{name: a, secret:SECRET}]}", "REDACTED"),
    ] {
        assert_rejected(&with_providers(&providers.replace("SECRET", SECRET)), part);
    }
}

#[test]
fn invalid_kms_providers_are_rejected() {
    let valid = "kms: {apiVersion: v2, name: a, endpoint: 'unix:///a'}";
    for (from, to, part) in [
        ("apiVersion: v2, ", "", "KMS v1, which is the default, is deprecated and not supported"),
        ("v2", "v3", "unsupported apiVersion v3"),
        ("name: a", "name: ''", "kms.name: Required value"),
        ("name: a", "name: 'a:b'", "must not contain ':'"),
        ("name: a", "name: a, timeout: 0s", "timeout should be a positive value"),
        ("name: a", "name: a, cachesize: 10", "cachesize is not supported in v2"),
        ("unix:///a", "", "endpoint is a mandatory field"),
        ("unix:///a", "tcp://a", "unsupported scheme \"tcp\""),
    ] {
        assert_rejected(&with_providers(&valid.replace(from, to)), part);
    }
    assert_rejected(&with_providers(&format!("{valid}, {valid}")), "duplicate KMS provider name a");
}
