//! Valid and invalid configurations.

use super::*;

const HEAD: &str = "apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\n";

fn parse(authorizers: &str) -> Result<Vec<ConfiguredAuthorizer>, String> {
    read(format!("{HEAD}authorizers: {authorizers}").as_bytes(), &[]).map_err(|error| error.to_string())
}

/// Webhook with `fields` besides the required ones. The kubeconfig file is one that exists.
fn webhook(fields: &str) -> String {
    let file = std::env::current_exe().unwrap();
    format!(
        "[{{type: Webhook, name: a.b, webhook: {{timeout: 3s, subjectAccessReviewVersion: v1, failurePolicy: Deny, \
         connectionInfo: {{type: KubeConfigFile, kubeConfigFile: {file:?}}}{fields}}}}}]"
    )
}

#[test]
fn webhooks_have_defaults() {
    let config = |fields: &str| match &parse(&webhook(fields)).unwrap()[..] {
        [ConfiguredAuthorizer::Webhook(config)] => config.clone(),
        other => panic!("{other:?}"),
    };

    let found = config("");
    assert_eq!(found.name.as_str(), "a.b");
    assert_eq!(found.version.as_str(), "v1");
    assert_eq!(found.timeout, Duration::from_secs(3));
    assert_eq!(found.failure_policy, FailurePolicy::Deny);
    assert_eq!(found.authorized_ttl, DEFAULT_AUTHORIZED_TTL);
    assert_eq!(found.unauthorized_ttl, DEFAULT_UNAUTHORIZED_TTL);

    let found = config(", authorizedTTL: 1m, unauthorizedTTL: 2s, cacheUnauthorizedRequests: false");
    assert_eq!(found.authorized_ttl, Duration::from_secs(60));
    assert_eq!(found.unauthorized_ttl, Duration::ZERO);
}

#[test]
fn order_is_kept() {
    let text = "[{type: Node, name: node}, {type: RBAC, name: rbac}, {type: AlwaysDeny, name: alwaysdeny}]";
    let modes: Vec<_> = parse(text).unwrap().iter().map(ConfiguredAuthorizer::mode).collect();
    assert_eq!(modes, [AuthorizationMode::Node, AuthorizationMode::Rbac, AuthorizationMode::AlwaysDeny]);
}

#[test]
fn invalid_authorizers_are_errors() {
    let types = r#""ABAC", "AlwaysAllow", "AlwaysDeny", "Node", "RBAC", "Webhook""#;

    for (text, error) in [
        ("[]", "authorizers: Required value: at least one authorization mode must be defined"),
        ("[{name: a}]", "authorizers[0].type: Required value"),
        (
            "[{type: rbac, name: rbac}]",
            &format!("authorizers[0].type: Unsupported value: \"rbac\": supported values: {types}"),
        ),
        (
            "[{type: RBAC, name: rbac}, {type: RBAC, name: b}]",
            "authorizers[1].type: Duplicate value: \"RBAC\"",
        ),
        ("[{type: RBAC}]", "authorizers[0].name: Required value"),
        ("[{type: RBAC, name: b}]", "expected name rbac for authorizer RBAC instead of b"),
        ("[{type: Webhook, name: b}]", "authorizers[0].webhook: Required value: required when type=Webhook"),
        (
            "[{type: RBAC, name: rbac, webhook: {}}]",
            "authorizers[0].webhook: Invalid value: \"non-null\": may only be specified when type=Webhook",
        ),
        (
            "[{type: Webhook, name: b, webhook: {}}]",
            "[authorizers[0].timeout: Required value, \
             authorizers[0].subjectAccessReviewVersion: Required value, \
             authorizers[0].failurePolicy: Required value, \
             authorizers[0].connectionInfo.type: Required value]",
        ),
    ] {
        assert_eq!(parse(text).unwrap_err(), error);
    }

    let error = parse("[{type: RBAC, name: _}]").unwrap_err();
    assert!(error.contains("authorizer name is invalid: a lowercase RFC 1123"));
}

#[test]
fn invalid_webhooks_are_errors() {
    let replaced = |from: &str, to: &str| parse(&webhook("").replace(from, to)).unwrap_err();

    assert_eq!(
        replaced("timeout: 3s", "timeout: 31s"),
        "authorizers[0].timeout: Invalid value: \"31s\": must be > 0s and <= 30s"
    );
    assert_eq!(
        replaced("timeout: 3s", "timeout: 1s, authorizedTTL: -1m"),
        "authorizers[0].authorizedTTL: Invalid value: \"-1m0s\": must be > 0s"
    );
    assert_eq!(
        replaced("Version: v1", "Version: v2"),
        "authorizers[0].subjectAccessReviewVersion: Unsupported value: \"v2\": supported values: \"v1\", \"v1beta1\""
    );
    assert_eq!(
        replaced("Policy: Deny", "Policy: Allow"),
        "authorizers[0].failurePolicy: Unsupported value: \"Allow\": supported values: \"NoOpinion\", \"Deny\""
    );

    let file = std::env::current_exe().unwrap();
    let file = format!("{file:?}");
    for (path, error) in [
        ("''", "Required value"),
        ("a/b", "Invalid value: \"a/b\": must be an absolute path"),
        ("/", "Invalid value: \"/\": must be a regular file"),
        ("/missing", "Invalid value: \"/missing\": error loading file: No such file"),
    ] {
        let found = replaced(&file, path);
        assert!(
            found.starts_with(&format!("authorizers[0].connectionInfo.kubeConfigFile: {error}")),
            "{found}"
        );
    }

    assert!(
        replaced("type: KubeConfigFile", "type: InClusterConfig").contains("can not use InClusterConfig")
    );
    assert!(
        replaced("type: KubeConfigFile", "type: X")
            .contains(r#"Unsupported value: {"Type":"X","KubeConfigFile":"#)
    );
}

#[test]
fn match_conditions_are_compiled() {
    let parse_conditions = |conditions: &str| {
        parse(&webhook(&format!(
            ", matchConditionSubjectAccessReviewVersion: v1, matchConditions: [{conditions}]"
        )))
    };

    let valid = "{expression: \"request.user != 'a'\"}";
    match &parse_conditions(valid).unwrap()[..] {
        [ConfiguredAuthorizer::Webhook(config)] => {
            assert_eq!(config.match_conditions[0].text(), "request.user != 'a'");
        }
        other => panic!("{other:?}"),
    }

    assert_eq!(
        parse_conditions(&format!("{valid}, {valid}, {{expression: '1'}}, {{expression: ''}}")).unwrap_err(),
        "[authorizers[0].matchConditions[1].expression: Duplicate value: \"request.user != 'a'\", \
         authorizers[0].matchConditions[2].expression: Invalid value: \"1\": must evaluate to bool but got int, \
         authorizers[0].matchConditions[3].expression: Required value]"
    );

    assert!(
        parse(&webhook(", matchConditions: [{expression: a}]"))
            .unwrap_err()
            .contains("Version: Required value: required if match conditions are specified")
    );
}

#[test]
fn built_in_types_can_not_be_removed() {
    let text = format!("{HEAD}authorizers: [{{type: AlwaysAllow, name: alwaysallow}}]");
    let required = [AuthorizationMode::Rbac, AuthorizationMode::Node, AuthorizationMode::AlwaysAllow];

    let error = read(text.as_bytes(), &required).unwrap_err();
    assert_eq!(error.to_string(), "missing required types: [Node RBAC]");
}

#[test]
fn authorizers_in_a_second_document_are_refused() {
    let text = format!("{HEAD}authorizers: [{{type: RBAC, name: rbac}}]\n---\n{HEAD}");
    assert!(read(text.as_bytes(), &[]).unwrap_err().to_string().contains("second document"));
}
