//! Reads an audit policy file.

use super::{AuditDetail, GroupResources, Level, Policy, Rule, Stage, Stages, schema, unmatched, validation};
use pintle_config::check_single_document;
use pintle_meta::field::aggregate;
use pintle_meta::{FieldError, Str, Value};
use pintle_schema::{decode, yaml};
use std::fmt::Display;
use std::path::{Path, PathBuf};

/// `apiVersion` and `kind` of a policy.
const API_VERSION: &str = "audit.k8s.io/v1";
const KIND: &str = "Policy";

/// Invalid audit policy file.
#[derive(Debug, thiserror::Error)]
#[error("loading audit policy file: {problem}: from file {path}", path = path.display())]
pub struct PolicyError {
    path: PathBuf,
    problem: Problem,
}

#[derive(Debug, thiserror::Error)]
enum Problem {
    #[error("failed to read file: {0}")]
    Unreadable(std::io::Error),
    #[error("{0}")]
    FurtherDocument(String),
    #[error("{}; correct or remove each of these fields", aggregate(.0))]
    Fields(Vec<String>),
    #[error("failed decoding: {0}")]
    Decode(String),
    #[error("{}", aggregate(.0))]
    Invalid(Vec<FieldError>),
    #[error("loaded illegal policy with 0 rules")]
    NoRules,
}

impl Policy {
    /// Loads a policy file. Unknown and duplicate fields are errors. kube-apiserver ignores them, so that a rule with
    /// `user` in place of `users` matches everybody.
    ///
    /// Upstream: policy.LoadPolicyFromFile
    ///
    /// # Errors
    /// [`PolicyError`] for a file that can't be read or is invalid.
    pub(crate) fn load(path: &Path) -> Result<Policy, PolicyError> {
        let failed = |problem| PolicyError { path: path.to_owned(), problem };

        let text = std::fs::read(path).map_err(|error| failed(Problem::Unreadable(error)))?;
        Policy::parse(&text).map_err(failed)
    }

    fn parse(text: &[u8]) -> Result<Policy, Problem> {
        check_single_document(text).map_err(Problem::FurtherDocument)?;
        let parsed = yaml::first_document(text).map_err(undecodable)?.parsed;
        check_type(&parsed.value)?;
        let decoded = decode::value(parsed.value, &schema::POLICY).map_err(undecodable)?;

        let fields = [parsed.overwritten, decoded.strict].concat();
        if !fields.is_empty() {
            return Err(Problem::Fields(fields));
        }
        let errors = validation::validate(&decoded.value);
        if !errors.is_empty() {
            return Err(Problem::Invalid(errors));
        }

        let rules: Vec<Rule> =
            decoded.value.items_at(&["rules"]).iter().map(|rule| read_rule(rule, &decoded.value)).collect();
        if rules.is_empty() {
            return Err(Problem::NoRules);
        }
        let errors = unmatched::errors(&rules);
        if errors.is_empty() { Ok(Policy { rules }) } else { Err(Problem::Invalid(errors)) }
    }
}

fn undecodable(reason: impl Display) -> Problem {
    Problem::Decode(reason.to_string())
}

fn check_type(document: &Value) -> Result<(), Problem> {
    let types = decode::type_meta_of(document).map_err(undecodable)?;

    match (types.api_version.as_str(), types.kind.as_str()) {
        (API_VERSION, KIND) => Ok(()),
        (_, "") => Err(undecodable("Object 'Kind' is missing")),
        ("", _) => Err(undecodable("Object 'apiVersion' is missing")),
        (version, kind) => {
            Err(undecodable(format!("no kind \"{kind}\" is registered for version \"{version}\"")))
        }
    }
}

/// Rule of a valid `policy`, whose settings are its defaults.
fn read_rule(rule: &Value, policy: &Value) -> Rule {
    let detail = AuditDetail {
        level: level(rule.text_at(&["level"])),
        omitted: omitted_stages(policy).union(omitted_stages(rule)),
        omits_managed_fields: omits_managed_fields(rule).or(omits_managed_fields(policy)).unwrap_or(false),
    };

    Rule {
        detail,
        users: texts(rule, "users"),
        groups: texts(rule, "userGroups"),
        verbs: texts(rule, "verbs"),
        resources: rule.items_at(&["resources"]).iter().map(group_resources).collect(),
        namespaces: texts(rule, "namespaces"),
        non_resource_urls: texts(rule, "nonResourceURLs"),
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

fn omitted_stages(document: &Value) -> Stages {
    let stage = |name: &str| Stage::ALL.into_iter().find(|stage| stage.as_str() == name);
    document.texts_at(&["omitStages"]).filter_map(stage).collect()
}

fn omits_managed_fields(document: &Value) -> Option<bool> {
    document["omitManagedFields"].as_bool()
}

fn texts(document: &Value, list: &str) -> Vec<Str> {
    document.texts_at(&[list]).map(Str::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Method;
    use pintle_context::{Query, RequestInfo};
    use pintle_identity::User;

    fn parse(fields: &str) -> Result<Policy, Problem> {
        Policy::parse(format!("apiVersion: audit.k8s.io/v1\nkind: Policy\n{fields}").as_bytes())
    }

    /// Whether a rule at level Metadata with these fields matches a GET of `url` by `user`, who is in the
    /// group `dev`.
    fn matches(fields: &str, user: Option<&str>, url: &str) -> bool {
        let policy = parse(&format!("rules: [{{level: Metadata, {fields}}}]")).unwrap();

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
    fn rule_may_replace_a_field_of_a_merged_one() {
        let rules = "rules:\n- &first {level: Metadata, verbs: [get]}\n- {<<: *first, verbs: [list]}";
        assert_eq!(parse(rules).unwrap().rules.len(), 2);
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
        let policy = parse(text).unwrap();
        let detail =
            |verb: &str| policy.evaluate(None, &RequestInfo { verb: verb.into(), ..RequestInfo::default() });

        assert_eq!(detail("watch"), None);

        let get = detail("get").unwrap();
        assert_eq!(get.level, Level::Request);
        assert!(!get.omits_managed_fields);
        assert!(get.omitted.has(Stage::RequestReceived));
        assert!(get.omitted.has(Stage::Panic));

        let list = detail("list").unwrap();
        assert_eq!(list.level, Level::RequestResponse);
        assert!(list.omits_managed_fields);
        assert!(list.omitted.has(Stage::RequestReceived));
        assert!(!list.omitted.has(Stage::ResponseComplete));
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
            assert_eq!(parse(rules).unwrap_err().to_string(), error, "{rules}");
        }

        let group = parse("rules: [{level: None, resources: [{group: apps/v1}]}]").unwrap_err().to_string();
        assert!(group.starts_with("rules[0].resources.group: Invalid value: \"apps/v1\": "), "{group}");

        for (text, error) in [
            ("kind: Policy\nrules: []", "failed decoding: Object 'apiVersion' is missing"),
            ("apiVersion: audit.k8s.io/v1\nrules: []", "failed decoding: Object 'Kind' is missing"),
            (
                "apiVersion: audit.k8s.io/v1beta1\nkind: Policy",
                "failed decoding: no kind \"Policy\" is registered for version \"audit.k8s.io/v1beta1\"",
            ),
        ] {
            assert_eq!(Policy::parse(text.as_bytes()).unwrap_err().to_string(), error);
        }

        assert!(parse("rules: [{level: None, users: bob}]").is_err());
    }

    #[test]
    fn words_that_would_have_no_effect_are_refused() {
        for (fields, error) in [
            ("user: [bob]", "unknown field \"rules[0].user\""),
            ("Users: [bob]", "unknown field \"rules[0].Users\""),
            ("level: None", "key \"level\" already set"),
            ("resources: [{resource: [secrets]}]", "unknown field \"rules[0].resources[0].resource\""),
            ("users: [a]}]\n---\nrules: [{level: None", "a second document begins in line 4"),
            (
                "resources: [{resources: [pods, secret]}]",
                "rules[0].resources[0].resources[1]: Invalid value: \"secret\": matches no resource; write the resource \
                 \"secrets\" of the group \"\"",
            ),
            ("resources: [{resources: [secrets, tokenreviews]}]", "of the group \"authentication.k8s.io\""),
            ("resources: [{group: '*', resources: [Secrets]}]", "write the resource \"secrets\""),
            ("resources: [{resources: [pod/exec]}]", "write the resource \"pods\""),
            ("resources: [{resources: [serviceaccounts/tokens]}]", "matches no subresource"),
            (
                "resources: [{group: core}]",
                "rules[0].resources[0].group: Invalid value: \"core\": names no API group",
            ),
            ("resources: [{resources: [secrets], resourceNames: ['db-*']}]", "resourceNames[0]"),
            ("verbs: [get, read]", "rules[0].verbs[1]: Unsupported value: \"read\""),
            ("verbs: [GET]", "Unsupported value: \"GET\""),
            ("verbs: ['*']", "`*` is no wildcard here"),
            ("verbs: [post], resources: [{resources: [secrets]}]", "Unsupported value: \"post\""),
            ("users: ['system:node:*']", "rules[0].users[0]"),
            ("userGroups: ['*']", "rules[0].userGroups[0]"),
            ("namespaces: ['kube-*']", "`*` is no wildcard here"),
            ("namespaces: ['a, b']", "rules[0].namespaces[0]"),
        ] {
            let found = parse(&format!("rules: [{{level: Metadata, {fields}}}]")).unwrap_err().to_string();
            assert!(found.contains(error), "{fields}: {found}");
        }
    }

    /// The policies of clouds and distributions have such rules.
    #[test]
    fn names_of_removed_and_foreign_resources_are_accepted() {
        for fields in [
            "resources: [{group: extensions}, {group: settings.k8s.io}, {group: metrics.k8s.io}]",
            "resources: [{group: policy, resources: [podsecuritypolicies]}]",
            "resources: [{group: apps, resources: [deployments/rollback, '*/scale']}]",
            "resources: [{group: authentication.k8s.io, resources: [tokenreviews, tokenrequests]}]",
            "resources: [{group: subresources.kubevirt.io, resources: [virtualmachineinstances/console]}]",
            "resources: [{resources: [namespaces/finalize, services/status, serviceaccounts/token]}]",
            "resources: [{resources: [pods, deployments]}, {group: apps, resources: [deployments]}]",
            "verbs: [post, head], nonResourceURLs: ['/swagger*']",
        ] {
            let parsed = parse(&format!("rules: [{{level: Metadata, {fields}}}]"));
            assert!(parsed.is_ok(), "{fields}: {parsed:?}");
        }
    }

    #[test]
    fn unreadable_file_is_named() {
        let error = Policy::load(Path::new("/missing/policy.yaml")).unwrap_err().to_string();
        assert!(error.starts_with("loading audit policy file: failed to read file: "), "{error}");
        assert!(error.ends_with(": from file /missing/policy.yaml"), "{error}");
    }
}
