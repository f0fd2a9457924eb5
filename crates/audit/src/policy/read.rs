//! Reads an audit policy file.

use super::rule::{GroupResources, Rule};
use super::{AuditDetail, Level, Policy, Stage, Stages, items, schema, validation};
use pintle_config::check_single_document;
use pintle_meta::{Str, Value};
use pintle_schema::{decode, yaml};
use std::path::{Path, PathBuf};

/// `apiVersion` and `kind` of a policy.
const API_VERSION: &str = "audit.k8s.io/v1";
const KIND: &str = "Policy";

/// Invalid audit policy file.
#[derive(Debug, thiserror::Error)]
#[error("loading audit policy file: {reason}: from file {path}", path = path.display())]
pub struct PolicyError {
    path: PathBuf,
    reason: String,
}

impl Policy {
    /// Loads a policy file. Unknown and duplicate fields only cause a warning in the log, as in kube-apiserver.
    ///
    /// Upstream: policy.LoadPolicyFromFile
    ///
    /// # Errors
    /// [`PolicyError`] for a file that can't be read or is invalid.
    pub(crate) fn load(path: &Path) -> Result<Policy, PolicyError> {
        let failed = |reason: String| PolicyError { path: path.to_owned(), reason };
        let text = std::fs::read(path).map_err(|error| failed(format!("failed to read file: {error}")))?;
        check_single_document(path, &text).map_err(failed)?;
        let (policy, ignored) = Policy::parse(&text).map_err(failed)?;

        if !ignored.is_empty() {
            let fields = ignored.join(", ");
            tracing::warn!(path = %path.display(), %fields, "audit policy has invalid fields; ignoring them");
        }
        Ok(policy)
    }

    /// Parses a policy. Returns the errors of strict decoding beside it.
    fn parse(text: &[u8]) -> Result<(Policy, Vec<String>), String> {
        let failed = |reason: String| format!("failed decoding: {reason}");
        let parsed = yaml::first_document(text).map_err(|error| failed(error.to_string()))?.parsed;
        let types = decode::type_meta_of(&parsed.value).map_err(|error| failed(error.to_string()))?;
        match (types.api_version.as_str(), types.kind.as_str()) {
            (API_VERSION, KIND) => {}
            (_, "") => return Err(failed("Object 'Kind' is missing".to_owned())),
            ("", _) => return Err(failed("Object 'apiVersion' is missing".to_owned())),
            (version, kind) => {
                return Err(failed(format!("no kind \"{kind}\" is registered for version \"{version}\"")));
            }
        }

        let decoded =
            decode::value(parsed.value, &schema::POLICY).map_err(|error| failed(error.to_string()))?;
        let errors = validation::validate(&decoded.value);
        if !errors.is_empty() {
            return Err(pintle_meta::field::aggregate(&errors));
        }

        let policy = Policy::of(&decoded.value);
        if policy.rules.is_empty() {
            return Err("loaded illegal policy with 0 rules".to_owned());
        }
        Ok((policy, [parsed.duplicates, decoded.strict].concat()))
    }

    /// Policy in a valid document.
    fn of(document: &Value) -> Policy {
        let omitted = stages(document);
        let omits_managed_fields = flag(document).unwrap_or_default();
        let rules = items(document, "rules").map(|rule| Rule {
            detail: AuditDetail {
                level: level(rule.text_at(&["level"])),
                omitted: omitted.union(stages(rule)),
                omits_managed_fields: flag(rule).unwrap_or(omits_managed_fields),
            },
            users: texts(rule, "users"),
            groups: texts(rule, "userGroups"),
            verbs: texts(rule, "verbs"),
            resources: items(rule, "resources").map(group_resources).collect(),
            namespaces: texts(rule, "namespaces"),
            non_resource_urls: texts(rule, "nonResourceURLs"),
        });
        Policy { rules: rules.collect() }
    }
}

fn group_resources(document: &Value) -> GroupResources {
    GroupResources {
        group: document.text_at(&["group"]).into(),
        resources: texts(document, "resources"),
        names: texts(document, "resourceNames"),
    }
}

fn level(name: &str) -> Level {
    Level::ALL.into_iter().find(|level| level.as_str() == name).unwrap_or(Level::None)
}

fn stages(document: &Value) -> Stages {
    let named = items(document, "omitStages").filter_map(Value::as_str);
    named.filter_map(|name| Stage::ALL.into_iter().find(|stage| stage.as_str() == name)).collect()
}

fn flag(document: &Value) -> Option<bool> {
    document.get("omitManagedFields").and_then(Value::as_bool)
}

fn texts(document: &Value, list: &str) -> Vec<Str> {
    items(document, list).filter_map(Value::as_str).map(Str::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Method;
    use pintle_config::User;
    use pintle_resources::{Query, RequestInfo};

    fn policy(rules: &str) -> Result<(Policy, Vec<String>), String> {
        Policy::parse(format!("apiVersion: audit.k8s.io/v1\nkind: Policy\n{rules}").as_bytes())
    }

    /// Whether a rule at level Metadata with these fields matches a GET of `url` by `user`, who is in the group `dev`.
    fn matches(fields: &str, user: Option<&str>, url: &str) -> bool {
        let (policy, ignored) = policy(&format!("rules: [{{level: Metadata, {fields}}}]")).unwrap();
        assert_eq!(ignored, [""; 0]);
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let info = RequestInfo::of(&Method::GET, path, &Query::parse(query)).unwrap();
        let user = user.map(|name| User {
            name: name.to_owned(),
            groups: vec!["dev".to_owned()],
            ..User::default()
        });
        policy.evaluate(user.as_ref(), &info).is_some()
    }

    #[test]
    fn rules_match_as_in_kube_apiserver() {
        const POD: &str = "/api/v1/namespaces/a/pods/p";
        const LOG: &str = "/api/v1/namespaces/a/pods/p/log";
        const NODES: &str = "/api/v1/nodes";
        for (fields, url, wanted) in [
            ("", POD, true),
            ("users: [bob]", POD, true),
            ("users: [eve]", POD, false),
            ("userGroups: [ops, dev]", POD, true),
            ("userGroups: [ops]", POD, false),
            ("users: [eve], userGroups: [dev]", POD, false),
            ("verbs: [get]", POD, true),
            ("verbs: [get]", NODES, false),
            ("verbs: [list]", NODES, true),
            ("namespaces: [a]", POD, true),
            ("namespaces: [b]", POD, false),
            ("namespaces: ['']", NODES, true),
            ("namespaces: [a]", "/version", false),
            ("resources: [{group: ''}]", LOG, true),
            ("resources: [{group: apps}]", POD, false),
            ("resources: [{group: '*', resources: [pods]}]", POD, true),
            ("resources: [{resources: [pods]}]", LOG, false),
            ("resources: [{resources: [pods/log]}]", LOG, true),
            ("resources: [{resources: [pods/log]}]", POD, false),
            ("resources: [{resources: ['*']}]", LOG, true),
            ("resources: [{resources: ['*/log']}]", LOG, true),
            ("resources: [{resources: ['*/log']}]", POD, false),
            ("resources: [{resources: ['pods/*']}]", LOG, true),
            ("resources: [{resources: ['pods/*']}]", POD, true),
            ("resources: [{resources: ['nodes/*']}]", POD, false),
            ("resources: [{resources: [pods], resourceNames: [p]}]", POD, true),
            ("resources: [{resources: [pods], resourceNames: [q]}]", POD, false),
            ("resources: [{resources: [nodes], resourceNames: [node]}]", NODES, false),
            ("resources: [{group: ''}]", "/healthz", false),
            ("nonResourceURLs: ['/healthz*']", "/healthz/ping", true),
            ("nonResourceURLs: [/healthz]", "/healthz/ping", false),
            ("nonResourceURLs: ['*']", "/metrics", true),
            ("nonResourceURLs: ['*']", POD, false),
        ] {
            assert_eq!(matches(fields, Some("bob"), url), wanted, "{fields} {url}");
        }
    }

    #[test]
    fn rules_with_users_or_groups_match_no_failed_login() {
        for (fields, wanted) in
            [("users: [bob]", false), ("userGroups: [dev]", false), ("verbs: [list]", true)]
        {
            assert_eq!(matches(fields, None, "/api/v1/nodes"), wanted, "{fields}");
        }
    }

    #[test]
    fn first_matching_rule_has_the_defaults_of_the_policy() {
        let text = "omitStages: [RequestReceived]\nomitManagedFields: true\nrules:\n\
                    - {level: None, verbs: [watch]}\n\
                    - {level: Request, verbs: [get], omitStages: [Panic], omitManagedFields: false}\n\
                    - {level: RequestResponse}\n";
        let (policy, _) = policy(text).unwrap();
        let detail =
            |verb: &str| policy.evaluate(None, &RequestInfo { verb: verb.into(), ..RequestInfo::default() });
        assert_eq!(detail("watch"), None);
        let get = detail("get").unwrap();
        assert_eq!((get.level, get.omits_managed_fields), (Level::Request, false));
        assert!(get.omitted.has(Stage::RequestReceived) && get.omitted.has(Stage::Panic));
        let list = detail("list").unwrap();
        assert_eq!((list.level, list.omits_managed_fields), (Level::RequestResponse, true));
        assert!(list.omitted.has(Stage::RequestReceived) && !list.omitted.has(Stage::ResponseComplete));
    }

    #[test]
    fn invalid_policies_have_the_errors_of_kube_apiserver() {
        for (rules, error) in [
            ("", "loaded illegal policy with 0 rules"),
            ("rules: [{verbs: [get]}]", "rules[0].level: Required value"),
            (
                "rules: [{level: Meta}]",
                "rules[0].level: Unsupported value: \"Meta\": supported values: \"None\", \"Metadata\", \"Request\", \
                 \"RequestResponse\"",
            ),
            (
                "omitStages: [Done]\nrules: [{level: None}]",
                "omitStages[0]: Invalid value: \"Done\": allowed stages are \
                 RequestReceived,ResponseStarted,ResponseComplete,Panic",
            ),
            (
                "rules: [{level: None, nonResourceURLs: [version, '/a*b']}]",
                "[rules[0].nonResourceURLs[0]: Invalid value: \"version\": non-resource URL rules must begin with a '/' \
                 character, rules[0].nonResourceURLs[1]: Invalid value: \"/a*b\": non-resource URL wildcards '*' must be \
                 the final character of the rule]",
            ),
            (
                "rules: [{level: None, nonResourceURLs: [/a], namespaces: [b]}]",
                "rules[0].nonResourceURLs: Invalid value: [\"/a\"]: rules cannot apply to both regular resources and \
                 non-resource URLs",
            ),
            (
                "rules: [{level: None, resources: [{resourceNames: [a]}]}]",
                "rules[0].resources.resourceNames: Invalid value: [\"a\"]: using resourceNames requires at least one \
                 resource",
            ),
        ] {
            assert_eq!(policy(rules).map(|_| ()).unwrap_err(), error, "{rules}");
        }
        let group = policy("rules: [{level: None, resources: [{group: apps/v1}]}]").map(|_| ()).unwrap_err();
        assert!(group.starts_with("rules[0].resources.group: Invalid value: \"apps/v1\": "), "{group}");
        for (text, error) in [
            ("kind: Policy\nrules: []", "failed decoding: Object 'apiVersion' is missing"),
            ("apiVersion: audit.k8s.io/v1\nrules: []", "failed decoding: Object 'Kind' is missing"),
            (
                "apiVersion: audit.k8s.io/v1beta1\nkind: Policy",
                "failed decoding: no kind \"Policy\" is registered for version \"audit.k8s.io/v1beta1\"",
            ),
        ] {
            assert_eq!(Policy::parse(text.as_bytes()).map(|_| ()).unwrap_err(), error);
        }
        assert!(policy("rules: [{level: None, users: bob}]").is_err());
    }

    #[test]
    fn unknown_and_duplicate_fields_are_ignored() {
        let (policy, ignored) = policy("rules: [{level: Metadata, user: [bob], level: Metadata}]").unwrap();
        assert_eq!(policy.rules.len(), 1);
        assert_eq!(ignored.len(), 2, "{ignored:?}");
        assert!(ignored.iter().any(|text| text == "unknown field \"rules[0].user\""), "{ignored:?}");
    }

    #[test]
    fn unreadable_file_is_named() {
        let error = Policy::load(Path::new("/missing/policy.yaml")).unwrap_err().to_string();
        assert!(error.starts_with("loading audit policy file: failed to read file: "), "{error}");
        assert!(error.ends_with(": from file /missing/policy.yaml"), "{error}");
    }
}
