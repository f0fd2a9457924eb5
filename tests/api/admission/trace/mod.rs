//! `pintle trace` and `/debug/trace`: what a trace has, and who sees what of it. One server serves all cases.

mod failures;
mod outcomes;
mod rejections;

use super::{Backend, configure, patch, respond, rules, start};
use crate::fixtures::{ADMISSION, CONFIG_MAPS, SECRETS, grant};
use pintle_meta::Value;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Cluster, Directory, Planned, Protocol, Reply, TOKEN, pintle, request};
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::time::Duration;
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_secs(180);
/// A secret value, and the same in base64.
const PASSWORD: [&str; 2] = ["swordfish", "c3dvcmRmaXNo"];

struct Fixture {
    cluster: Cluster,
    kubeconfig: PathBuf,
    _directory: Directory,
}

impl Fixture {
    async fn start() -> Fixture {
        let directory = Directory::new();
        let policy = "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}";
        let policy = directory.write_flag("--audit-policy-file", "audit.yaml", policy);
        let log = directory.flag("--audit-log-path", "audit.log");
        let cluster = start(&[&policy, &log]).await;

        let server = json!({
            "server": format!("https://{}", cluster.server.address()),
            "certificate-authority": cluster.server.certificate(),
        });
        let kubeconfig = json!({
            "current-context": "a",
            "contexts": [
                {"name": "a", "context": {"cluster": "a", "user": "a"}},
                {"name": "shop", "context": {"cluster": "a", "user": "a", "namespace": "shop"}},
            ],
            "clusters": [{"name": "a", "cluster": server}],
            "users": [{"name": "a", "user": {"token": TOKEN.trim_start_matches("Bearer ")}}],
        });
        let kubeconfig = directory.write("kubeconfig", &kubeconfig.to_string());
        Fixture { cluster, kubeconfig, _directory: directory }
    }

    /// Runs `pintle trace` with this standard input.
    async fn trace(&self, arguments: &str, input: &str) -> ProgramOutput {
        let mut command = Command::new(pintle());
        command.arg("trace").args(arguments.split(' ')).arg("--kubeconfig").arg(&self.kubeconfig);
        program::run(command, input, TIMEOUT).await
    }

    /// Sends a request that asks for a trace, which gets this audit ID.
    async fn send_traced(&mut self, audit_id: &str, user: &str, path: &str, body: &Json) -> Reply {
        self.request_traced(audit_id, user, "POST", path, body).await
    }

    /// Like `send_traced`, with any method.
    async fn request_traced(
        &mut self,
        audit_id: &str,
        user: &str,
        method: &str,
        path: &str,
        body: &Json,
    ) -> Reply {
        let mut headers = vec![("authorization", TOKEN), ("pintle-trace", "true"), ("audit-id", audit_id)];
        if !user.is_empty() {
            headers.push(("impersonate-user", user));
        }
        self.cluster.client.send(request(method, path, &headers, body.to_string())).await.unwrap()
    }

    async fn get_as(&mut self, user: &str, path: &str) -> Reply {
        self.cluster.client.get(path, &[("authorization", TOKEN), ("impersonate-user", user)]).await
    }

    async fn trace_of(&mut self, audit_id: &str) -> String {
        let reply = self.cluster.send("GET", &format!("/debug/trace?auditID={audit_id}"), "").await;
        assert_eq!(reply.status, 200, "{}", reply.text());
        reply.text().to_owned()
    }

    /// Gives a user a ClusterRole of the same name.
    async fn grant(&mut self, user: &str, rules: Json) {
        grant(&mut self.cluster, user, user, rules).await;
    }

    /// Creates a policy and its binding. `phase` is `mutating` or `validating`.
    async fn policy(&mut self, phase: &str, name: &str, spec: Json, mut binding: Json) {
        binding["policyName"] = name.into();
        for (plural, spec) in [("admissionpolicies", spec), ("admissionpolicybindings", binding)] {
            let object = json!({"metadata": {"name": name}, "spec": spec});
            self.cluster.ok("POST", &format!("{ADMISSION}/{phase}{plural}"), &object).await;
        }
    }
}

/// Checks that the text has these parts in this order. Runs of spaces and line breaks count as one space.
#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut rest = words.as_str();
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in its place in:\n{text}")).1;
    }
}

#[track_caller]
fn assert_lacks(text: &str, parts: &[&str]) {
    assert!(!parts.iter().any(|part| text.contains(part)), "one of {parts:?} is in:\n{text}");
}

/// Adds an annotation with all data of the object, and a warning with it.
fn copy_data(review: &str) -> String {
    respond(review, |object| {
        let copy = format!("copy {}", object["data"]);
        let mut response =
            patch(&json!([{"op": "add", "path": "/metadata/annotations", "value": {"seen": copy}}]));
        response["warnings"] = json!([copy]);
        response
    })
}

/// Denies objects with the name `denied`, and quotes them.
fn deny_by_name(review: &str) -> String {
    respond(review, |object| {
        let message = format!("\u{1b}[2Jno {object}");
        json!({"allowed": object["metadata"]["name"] != "denied", "status": {"message": message}})
    })
}

#[tokio::test]
async fn traces_explain_requests_and_leak_nothing() {
    let mut fixture = Fixture::start().await;
    let mutating = Backend::start(Planned::Computed(copy_data)).await;
    let validating = Backend::start(Planned::Computed(deny_by_name)).await;
    for resource in ["configmaps", "secrets"] {
        let settings = json!({"timeoutSeconds": 30, "objectSelector": {"matchLabels": {"hooked": "yes"}}});
        configure(&mut fixture.cluster, "mutating", resource, mutating.webhook(resource, &settings)).await;
        configure(&mut fixture.cluster, "validating", resource, validating.webhook(resource, &settings))
            .await;
    }

    dry_run_shows_each_stage(&mut fixture).await;
    apply_shows_field_managers_and_watches(&mut fixture).await;
    read_shows_the_missing_or_the_allowing_rule(&mut fixture).await;
    bad_input_sends_nothing(&fixture).await;
    viewer_sees_only_what_they_may_read(&mut fixture).await;
    nobody_sees_secret_values(&mut fixture).await;
    failures::check(&mut fixture).await;
    rejections::check(&mut fixture).await;
    outcomes::check(&mut fixture).await;
    requests_of_others_are_sampled_while_somebody_looks(&mut fixture).await;
    viewer_sees_only_names_of_what_they_may_read(&mut fixture).await;
}

async fn dry_run_shows_each_stage(fixture: &mut Fixture) {
    let constraints = json!({"resourceRules": rules("pods")});
    let expression = "Object{metadata: Object.metadata{labels: {'team': 'shop'}}}";
    let mutation =
        json!({"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": expression}});
    let spec =
        json!({"matchConstraints": constraints, "reinvocationPolicy": "Never", "mutations": [mutation]});
    fixture.policy("mutating", "team", spec, json!({})).await;

    let spec = json!({"matchConstraints": constraints, "validations": [{"expression": "false", "message": "too old"}]});
    fixture.policy("validating", "age", spec, json!({"validationActions": ["Warn"]})).await;
    let broken = Backend::start(Planned::Body(200, "no review".to_owned())).await;
    let ignored = broken.webhook("pods", &json!({"failurePolicy": "Ignore"}));
    configure(&mut fixture.cluster, "validating", "broken", ignored).await;

    let pod = "{apiVersion: v1, kind: Pod, metadata: {generateName: web-}, spec: {containers: [{name: app, image: app}]}}";
    let ended = fixture.trace("--create -f - --all-steps", &format!("---\n{pod}")).await;
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_in_order(
        &ended.stdout,
        &[
            "POST /api/v1/namespaces/default/pods as admin",
            "static token file user: admin groups: system:masters",
            "flow control",
            "FlowSchema exempt",
            "create pods in namespace default allowed",
            "containers[0, name=app]: + imagePullPolicy: Always",
            "DefaultTolerationSeconds",
            "+ key: node.kubernetes.io/not-ready",
            "policy team with binding team",
            "changed metadata: + labels: + team: shop",
            "rules of Pod",
            "policy age with binding age",
            "warned too old",
            "webhook test.example.com of broken",
            "failed open",
            "skipped by the dry run key: /registry/pods/default/web-",
            "audit level Metadata",
            "201 Created",
        ],
    );

    assert_eq!(fixture.cluster.names("/api/v1/pods").await, [""; 0]);
    fixture.cluster.ok("DELETE", &format!("{ADMISSION}/validatingwebhookconfigurations/broken"), "").await;
}

async fn apply_shows_field_managers_and_watches(fixture: &mut Fixture) {
    let live = json!({"metadata": {"name": "menu"}, "data": {"soup": "leek"}});
    let live = fixture.cluster.ok("POST", &format!("{CONFIG_MAPS}?fieldManager=cook"), &live).await;

    let mut connection = fixture.cluster.server.connect(Protocol::H2).await;
    let mut watches = Vec::new();
    for (agent, selector) in
        [("waiter", "fieldSelector=metadata.name%3Dmenu"), ("guest", "labelSelector=a%3Db")]
    {
        let path = format!("{CONFIG_MAPS}?watch=true&{selector}");
        let watch = request("GET", &path, &[("authorization", TOKEN), ("user-agent", agent)], "");
        watches.push(connection.open(watch).await.unwrap());
    }

    let file = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: menu}\ndata: {soup: onion}";
    let conflict = fixture.trace("-f -", file).await;
    assert_eq!(conflict.code, Some(1), "{conflict:?}");
    assert_in_order(&conflict.stdout, &["409 Conflict", "conflict with \"cook\""]);

    let forced = fixture.trace("-f - --force-conflicts --all-steps", file).await;
    assert_in_order(
        &forced.stdout,
        &[
            "data: - soup: leek + soup: onion",
            "webhook test.example.com of configmaps",
            "skipped",
            ".data.soup: from cook to kubectl",
            "1 of 2 on this server 1 of admin (waiter)",
        ],
    );
    assert_eq!(fixture.cluster.ok("GET", &format!("{CONFIG_MAPS}/menu"), "").await, live);

    let denied = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: denied, labels: {hooked: 'yes'}}";
    let denied = fixture.trace("-f -", denied).await;
    assert_in_order(&denied.stdout, &["+ seen: copy null", "rejected admission webhook", "400 Bad Request"]);
    assert_lacks(&denied.stdout, &["\u{1b}"]);
}

async fn read_shows_the_missing_or_the_allowing_rule(fixture: &mut Fixture) {
    let rule = r#"{APIGroups:["apps"], Resources:["deployments"], Verbs:["list"]}"#;
    let forbidden = fixture.trace("get deploy.v1.apps -n shop --as jane --as-group dev", "").await;
    assert_eq!(forbidden.code, Some(1), "{forbidden:?}");
    assert_in_order(
        &forbidden.stdout,
        &["user: jane groups: dev", "rejected missing:", rule, "kubectl create rolebinding", "403 Forbidden"],
    );

    let rules = json!([{"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["list"]}]);
    fixture.grant("jane", rules).await;
    let allowed = fixture.trace("get deployments.apps -A --as jane", "").await;
    assert_in_order(&allowed.stdout, &[r#"ClusterRoleBinding "jane" of ClusterRole "jane""#, rule, "200 OK"]);
}

async fn bad_input_sends_nothing(fixture: &Fixture) {
    for (arguments, input, error) in [
        ("-f -", "apiVersion: v1\nkind: Service\nmetadata: {name: a/proxy}", "is not a valid name"),
        ("-f -", "apiVersion: v1\nkind: Nothing\nmetadata: {name: a}", "has no kind \"Nothing\""),
        ("-f -", "apiVersion: apps/v2\nkind: Deployment\nmetadata: {name: a}", "in \"apps/v1\"; use these"),
        ("-f -", "a: [", "valid YAML or JSON"),
        ("get pods --as-group dev", "", "--as-group needs --as"),
        ("get pods --as=", "", "--as is empty"),
        ("get pods,services", "", "`pintle trace get pods web`"),
        ("get pods/web db", "", "two objects are named"),
        ("get pods/web -A", "", "--all-namespaces takes no name"),
        ("delete pods", "", "delete needs a name"),
        ("delete pods/", "", "is not a valid name"),
        ("delete pods/web/proxy", "", "is not a valid name"),
        ("--create delete pods web", "", "delete takes no"),
        ("--create get pods", "", "get takes no"),
    ] {
        let ended = fixture.trace(arguments, input).await;
        assert!(ended.stderr.contains(error) && ended.stdout.is_empty(), "{ended:?}");
        assert!(ended.stderr.contains("\nhelp: "), "{ended:?}");
    }
}

async fn viewer_sees_only_what_they_may_read(fixture: &mut Fixture) {
    let traces = json!({"nonResourceURLs": ["/debug/trace"], "verbs": ["get"]});
    let config_maps = |verb| json!({"apiGroups": [""], "resources": ["configmaps"], "verbs": [verb]});
    let ui = json!({"nonResourceURLs": ["/ui/*"], "verbs": ["get"]});
    fixture.grant("writer", json!([config_maps("create"), ui])).await;
    fixture.grant("viewer", json!([traces])).await;
    fixture.grant("reader", json!([traces, config_maps("get")])).await;

    let object =
        json!({"metadata": {"name": "denied", "labels": {"hooked": "yes"}}, "data": {"plan": "merger"}});
    assert_eq!(fixture.send_traced("denied", "writer", CONFIG_MAPS, &object).await.status, 400);

    let path = "/debug/trace?auditID=denied";
    assert_eq!(fixture.get_as("writer", path).await.status, 403);
    assert_lacks(fixture.get_as("writer", "/ui/state").await.text(), &["writer", "merger"]);

    let viewer = fixture.get_as("viewer", path).await;
    assert_in_order(
        viewer.text(),
        &["may not read clusterrolebindings", "may not read configmaps", "rejected"],
    );
    assert_lacks(viewer.text(), &["merger", "APIGroups"]);

    let reader = fixture.get_as("reader", path).await;
    assert_in_order(reader.text(), &["seen: ", "merger", "denied the request", "warning: copy"]);
    assert_lacks(reader.text(), &["APIGroups"]);

    // The header of a client without the right is ignored.
    let headers = [("pintle-trace", "true"), ("audit-id", "anonymous")];
    let mut anonymous = fixture.cluster.server.connect(Protocol::H1).await;
    assert_eq!(anonymous.get("/version", &headers).await.status, 200);
    assert_eq!(fixture.cluster.status("GET", "/debug/trace?auditID=anonymous", "").await, 404);
}

async fn nobody_sees_secret_values(fixture: &mut Fixture) {
    let secret = |name: &str| {
        let applied = json!({"kubectl.kubernetes.io/last-applied-configuration": PASSWORD[0]});
        let metadata = json!({"name": name, "labels": {"hooked": "yes"}, "annotations": applied});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"password": PASSWORD[1]}})
    };
    assert_eq!(fixture.send_traced("secret", "", SECRETS, &secret("login")).await.status, 201);
    assert_eq!(fixture.send_traced("denied-secret", "", SECRETS, &secret("denied")).await.status, 400);

    let mut changed = secret("login");
    changed["data"]["password"] = "bmV3".into();
    let ended = fixture.trace("-f - --force-conflicts", &changed.to_string()).await;
    assert_in_order(&ended.stdout, &["- password: (hidden) + password: (hidden, new)"]);
    assert_lacks(&ended.stdout, &[PASSWORD[0], PASSWORD[1], "bmV3"]);

    // A policy quotes the Secret in a message about another object.
    let validation = json!({"expression": "false", "messageExpression": "string(params.data.password)"});
    let spec = json!({
        "paramKind": {"apiVersion": "v1", "kind": "Secret"},
        "matchConstraints": {"resourceRules": rules("endpoints")},
        "validations": [validation],
    });
    let reference = json!({"name": "login", "namespace": "default", "parameterNotFoundAction": "Deny"});
    let resources = json!({"objectSelector": {"matchLabels": {"hooked": "yes"}}});
    let binding = json!({"validationActions": ["Deny"], "paramRef": reference, "matchResources": resources});
    fixture.policy("validating", "quote", spec, binding).await;

    let endpoints = json!({"metadata": {"name": "a", "labels": {"hooked": "yes"}}});
    let quoted =
        fixture.send_traced("parameter", "", "/api/v1/namespaces/default/endpoints", &endpoints).await;
    assert!(PASSWORD.iter().any(|value| quoted.text().contains(value)), "{}", quoted.text());

    // A policy copies the value to a field that Secrets don't have.
    let expression = "[JSONPatch{op: 'add', path: '/backup', value: object.data.password}]";
    let mutation = json!({"patchType": "JSONPatch", "jsonPatch": {"expression": expression}});
    let constraints = json!({"resourceRules": rules("secrets")});
    let spec =
        json!({"matchConstraints": constraints, "reinvocationPolicy": "Never", "mutations": [mutation]});
    fixture.policy("mutating", "backup", spec, json!({"matchResources": resources})).await;
    fixture.send_traced("backup", "", SECRETS, &secret("copied")).await;
    assert_in_order(&fixture.trace_of("backup").await, &["policy backup with binding backup"]);

    let reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
    fixture.send_traced("review", "", reviews, &json!({"spec": {"token": PASSWORD[0]}})).await;

    let query = format!("{CONFIG_MAPS}?labelSelector={}%20in", PASSWORD[0]);
    let headers = [("authorization", TOKEN), ("pintle-trace", "true"), ("audit-id", "query")];
    assert_eq!(fixture.cluster.client.get(&query, &headers).await.status, 400);

    for audit_id in ["secret", "denied-secret", "parameter", "backup", "review", "query"] {
        assert_lacks(&fixture.trace_of(audit_id).await, &[PASSWORD[0], PASSWORD[1], "a-token-for-tests"]);
    }
}

async fn requests_of_others_are_sampled_while_somebody_looks(fixture: &mut Fixture) {
    assert_eq!(fixture.cluster.ok("GET", "/debug/trace", "").await.items_at(&["traces"]).len(), 0);

    let wrong = format!("Bearer {}", PASSWORD[0]);
    let mut connection = fixture.cluster.server.connect(Protocol::H1).await;
    assert_eq!(connection.get(SECRETS, &[("authorization", &wrong)]).await.status, 401);
    assert_eq!(fixture.get_as("jane", SECRETS).await.status, 403);

    let list = fixture.cluster.ok("GET", "/debug/trace", "").await;
    let [forbidden, unauthorized] = list.items_at(&["traces"]) else { panic!("{list:?}") };
    assert_eq!((forbidden.text_at(&["user"]), &forbidden["code"]), ("jane", &Value::Int(403)));

    let id = unauthorized["id"].as_int().unwrap();
    let reply = fixture.cluster.send("GET", &format!("/debug/trace?id={id}"), "").await;
    assert_eq!(reply.json()["code"], Value::Int(401));
    assert_in_order(reply.text(), &["rejected", "invalid bearer token"]);
    assert_lacks(reply.text(), &PASSWORD);
}

async fn viewer_sees_only_names_of_what_they_may_read(fixture: &mut Fixture) {
    let pages = json!({"nonResourceURLs": ["/debug/trace", "/ui/state"], "verbs": ["get"]});
    let secret =
        json!({"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["known"], "verbs": ["get"]});
    fixture.grant("onlooker", json!([pages, secret])).await;
    assert_eq!(fixture.get_as("onlooker", "/ui/state").await.status, 200);

    for (audit_id, rest) in [("path", "/takeover"), ("selector", "?fieldSelector=metadata.name%3Dtakeover")] {
        let headers = [("authorization", TOKEN), ("pintle-trace", "true"), ("audit-id", audit_id)];
        fixture.cluster.client.get(&format!("{SECRETS}{rest}"), &headers).await;
        assert_in_order(&fixture.trace_of(audit_id).await, &["secrets takeover"]);

        let seen = fixture.get_as("onlooker", &format!("/debug/trace?auditID={audit_id}")).await;
        assert_in_order(seen.text(), &["secrets (hidden) in namespace default"]);
        assert_lacks(seen.text(), &["takeover"]);
    }

    // For the server, `secrets//takeover` is a subresource without a name.
    for name in ["/takeover", "takeover", "known"] {
        assert_eq!(fixture.get_as("jane", &format!("{SECRETS}/{name}")).await.status, 403);
    }
    let list = fixture.cluster.ok("GET", "/debug/trace", "").await;
    let is_mistyped = |trace: &&Value| trace.text_at(&["path"]).ends_with("//takeover");
    let id = list.items_at(&["traces"]).iter().find(is_mistyped).unwrap()["id"].as_int().unwrap();
    let seen = fixture.get_as("onlooker", &format!("/debug/trace?id={id}")).await;
    assert_in_order(seen.text(), &["secrets//(hidden)"]);
    assert_lacks(seen.text(), &["takeover"]);

    for page in ["/debug/trace", "/ui/state"] {
        let seen = fixture.get_as("onlooker", page).await;
        assert_in_order(seen.text(), &["default/secrets/known", "default/secrets/(hidden)"]);
        assert_lacks(seen.text(), &["takeover"]);
    }
}

#[tokio::test]
async fn help_warns_of_servers_that_ignore_a_dry_run() {
    let mut command = Command::new(pintle());
    command.args(["trace", "--help"]);

    let help = program::run(command, "", TIMEOUT).await.assert_success();
    assert!(help.contains("extension API server that ignores dryRun"), "{help}");
}
