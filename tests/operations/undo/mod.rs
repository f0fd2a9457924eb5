//! `pintle history`, `undelete` and `revert` with `pintle dev` as it comes: with its controllers and its archive.

mod plans;
mod states;
mod volumes;

use pintle_meta::{Object, Value};
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Cluster, Directory, Identity, Protocol, Server, pintle, request};
use serde_json::{Value as Json, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;

const TIMEOUT: Duration = Duration::from_secs(180);
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";
const VOLUMES: &str = "/api/v1/persistentvolumes";
const SHOP: &str = "/api/v1/namespaces/shop";
const APPS: &str = "/apis/apps/v1/namespaces/default";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const JOBS: &str = "/apis/batch/v1/namespaces/shop/jobs";
const WIDGETS: &str = "/apis/example.com/v1/namespaces/shop/widgets";
/// `hunter2`
const PASSWORD: &str = "aHVudGVyMg==";

type Dev = Cluster<Server>;

async fn start(directory: Arc<Directory>, flags: &[&str]) -> Dev {
    let (server, client) = Server::start_with(directory, flags).with_admin().await;
    Cluster { server, client }
}

async fn run_as(dev: &Dev, kubeconfig: &str, line: &str) -> ProgramOutput {
    let mut command = Command::new(pintle());
    // Every second part is between quotes.
    for (index, part) in line.split('\'').enumerate() {
        if index % 2 == 0 {
            command.args(part.split_whitespace());
        } else {
            command.arg(part);
        }
    }
    command.arg("--kubeconfig").arg(dev.server.kubeconfig().with_file_name(kubeconfig));
    program::run(command, "", TIMEOUT).await
}

/// The output of a command of the administrator, with single spaces.
async fn run(dev: &Dev, line: &str) -> String {
    let output = run_as(dev, "kubeconfig", line).await.assert_success();
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The same for a command that must fail, because an object is not as it was.
async fn run_with_difference(dev: &Dev, line: &str) -> String {
    let output = run_as(dev, "kubeconfig", line).await;
    output.assert_failure("can't be brought back as they were");
    output.stdout.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_has(output: &str, parts: &[&str]) {
    for part in parts {
        assert!(output.contains(part), "no {part:?} in {output}");
    }
}

async fn until_gone(dev: &mut Dev, path: &str) {
    dev.until(path, |response| response["code"].as_int() == Some(404)).await;
}

async fn delete(dev: &mut Dev, path: &str) {
    dev.ok("DELETE", path, "").await;
    until_gone(dev, path).await;
}

/// The address must be among the first 16 of the range, which the server does not give to other Services at random.
fn service(address: &str) -> Json {
    json!({"metadata": {"name": "web"}, "spec": {"clusterIP": address, "ports": [{"port": 80}]}})
}

/// One test, because the start of the server costs more than its steps.
#[tokio::test]
async fn changes_are_shown_and_deletions_are_undone() {
    let mut dev = start(Arc::new(Directory::new()), &[]).await;

    fill_namespace(&mut dev).await;
    last_changes_are_shown_without_noise_and_secrets(&mut dev).await;
    mistyped_names_are_errors(&dev).await;
    namespace_comes_back(&mut dev).await;
    object_comes_back_with_its_dependents(&mut dev).await;
    crd_comes_back_with_its_objects(&mut dev).await;
    recreated_namespace_is_filled_only_with_consent(&mut dev).await;
    changes_of_one_user_are_reverted(&mut dev).await;
    revert_destroys_nothing_that_is_older(&mut dev).await;
    both_commands_have_only_the_rights_of_the_caller(&mut dev).await;
}

async fn fill_namespace(dev: &mut Dev) {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": schema});
    let names = json!({"plural": "widgets", "kind": "Widget"});
    let spec = json!({"group": "example.com", "scope": "Namespaced", "names": names, "versions": [version]});
    dev.ok("POST", CRDS, &json!({"metadata": {"name": "widgets.example.com"}, "spec": spec})).await;
    dev.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await;
    dev.until(WIDGETS, |list| list.kind() == "WidgetList").await;

    let widget =
        json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "big"}, "size": 1});
    let widget = dev.ok("POST", WIDGETS, &widget).await;
    let owner = json!({"apiVersion": "example.com/v1", "kind": "Widget", "name": "big", "uid": widget.uid()});
    let annotations = json!({"kubectl.kubernetes.io/last-applied-configuration": PASSWORD});
    let metadata = json!({"name": "db", "ownerReferences": [owner], "annotations": annotations});
    dev.ok("POST", &format!("{SHOP}/secrets"), &json!({"metadata": metadata, "data": {"key": PASSWORD}}))
        .await;

    let pod = json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}});
    dev.ok("POST", JOBS, &json!({"metadata": {"name": "import"}, "spec": {"template": pod}})).await;
    dev.ok("POST", &format!("{SHOP}/services"), &service("10.0.0.7")).await;

    let size = json!({"storage": "1Gi"});
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "volumeName": "disk"});
    let claim = json!({"metadata": {"name": "data"}, "spec": spec});
    let claim = dev.ok("POST", &format!("{SHOP}/persistentvolumeclaims"), &claim).await;
    let spec = json!({
        "accessModes": ["ReadWriteOnce"], "capacity": size, "hostPath": {"path": "/data"},
        "claimRef": {"namespace": "shop", "name": "data", "uid": claim.uid()},
    });
    dev.ok("POST", VOLUMES, &json!({"metadata": {"name": "disk"}, "spec": spec})).await;
}

async fn last_changes_are_shown_without_noise_and_secrets(dev: &mut Dev) {
    let leases = "/apis/coordination.k8s.io/v1/namespaces/shop/leases";
    dev.ok("POST", leases, &json!({"metadata": {"name": "leader"}})).await;
    dev.ok("PATCH", &format!("{WIDGETS}/big"), &json!({"status": {"phase": "Polished"}})).await;
    dev.ok("PATCH", &format!("{WIDGETS}/big?fieldManager=tuner"), &json!({"size": 2})).await;

    let of_namespace = run(dev, "history -n shop").await;
    assert_has(&of_namespace, &["secrets/db created", "widgets.example.com/big changed by tuner"]);
    assert_has(&of_namespace, &["- size: 1 + size: 2"]);
    assert!(!of_namespace.contains("leader") && !of_namespace.contains("Polished"), "{of_namespace}");
    assert_has(&run(dev, "history widget big -n shop --status").await, &["phase: Polished"]);

    let hidden = run(dev, "history secret/db -n shop").await;
    assert!(hidden.contains("key: (hidden") && !hidden.contains(PASSWORD), "{hidden}");
    assert_has(&run(dev, "history secret/db -n shop --show-secrets").await, &[PASSWORD]);
}

async fn mistyped_names_are_errors(dev: &Dev) {
    run_as(dev, "kubeconfig", "history -n shpo").await.assert_failure(r#"namespace "shpo" does not exist"#);
    run_as(dev, "kubeconfig", "history svc/wbe -n shop").await.assert_failure(r#""svc/wbe" does not exist"#);

    assert_has(&run(dev, "history -n shop --since 0s").await, &["in the namespace shop"]);
}

async fn namespace_comes_back(dev: &mut Dev) {
    run_as(dev, "kubeconfig", "undelete namespace/shop").await.assert_failure("from before a deletion");
    delete(dev, SHOP).await;
    dev.ok("POST", "/api/v1/namespaces/default/services", &service("10.0.0.7")).await;
    assert_has(&run(dev, "history job/import -n shop").await, &["jobs.batch/import deleted", "- kind: Job"]);
    assert_has(&run(dev, "undelete job/import -n shop").await, &["its namespace is deleted"]);

    let plan = run(dev, "undelete namespace/shop").await;
    assert_has(&plan, &["create Namespace shop", "create Secret shop/db create Widget shop/big"]);
    assert_has(&plan, &["--rebind-volumes binds its retained volume disk"]);
    assert_eq!(dev.status("GET", SHOP, "").await, 404);

    let created = run_with_difference(dev, "undelete namespace/shop --apply --rebind-volumes").await;
    assert_has(&created, &["created Job shop/import", "differs Service shop/web with a new ClusterIP"]);
    let widget = assert_widget_owns_secret(dev).await;
    assert!(widget.meta_list("managedFields").iter().any(|entry| entry.text_at(&["manager"]) == "tuner"));
    assert_eq!((widget["size"].as_int(), widget.text_at(&["status", "phase"])), (Some(2), "Polished"));

    let claim = dev.ok("GET", &format!("{SHOP}/persistentvolumeclaims/data"), "").await;
    let volume = dev.ok("GET", &format!("{VOLUMES}/disk"), "").await;
    assert_eq!(volume.text_at(&["spec", "claimRef", "uid"]), claim.uid());

    let changed = dev.ok("PATCH", &format!("{WIDGETS}/big"), &json!({"size": 3})).await;
    let again = run_with_difference(dev, "undelete namespace/shop --apply --rebind-volumes").await;
    assert_has(&again, &["Created 0 of", "differs Widget shop/big it is not as it was: size: 2 -> 3"]);
    assert_eq!(dev.ok("GET", &format!("{WIDGETS}/big"), "").await, changed);
}

/// Returns the Widget.
async fn assert_widget_owns_secret(dev: &mut Dev) -> Value {
    let widget = dev.ok("GET", &format!("{WIDGETS}/big"), "").await;
    let secret = dev.ok("GET", &format!("{SHOP}/secrets/db"), "").await;

    assert_eq!(secret.text_at(&["data", "key"]), PASSWORD);
    assert_eq!(secret.owner_references()[0].text_at(&["uid"]), widget.uid());
    widget
}

async fn object_comes_back_with_its_dependents(dev: &mut Dev) {
    dev.ok("PATCH", &format!("{WIDGETS}/big"), &json!({"status": {"phase": "Worn"}})).await;
    delete(dev, &format!("{WIDGETS}/big")).await;
    until_gone(dev, &format!("{SHOP}/secrets/db")).await;

    assert_has(&run(dev, "undelete widget/big -n shop --apply --status").await, &["Created 2 of 2"]);
    assert_eq!(assert_widget_owns_secret(dev).await.text_at(&["status", "phase"]), "Worn");
}

async fn crd_comes_back_with_its_objects(dev: &mut Dev) {
    delete(dev, &format!("{CRDS}/widgets.example.com")).await;
    assert_has(&run(dev, "history widgets.example.com/big -n shop").await, &["big deleted", "- size: 3"]);

    until_gone(dev, &format!("{SHOP}/secrets/db")).await;
    assert_has(&run(dev, "undelete crd/widgets.example.com --apply").await, &["Created 3 of 3"]);
    assert_widget_owns_secret(dev).await;
    assert_eq!(dev.ok("GET", &format!("{WIDGETS}/big"), "").await["size"].as_int(), Some(3));
}

async fn recreated_namespace_is_filled_only_with_consent(dev: &mut Dev) {
    const LAB: &str = "/api/v1/namespaces/lab";
    let namespace = json!({"metadata": {"name": "lab"}});
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;
    let secret = dev.ok("POST", &format!("{LAB}/secrets"), &json!({"metadata": {"name": "db"}})).await;
    delete(dev, LAB).await;
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;

    let revert = format!("revert --all-users --since revision={}", secret.resource_version());
    for command in ["undelete", &revert] {
        let refused = run_as(dev, "kubeconfig", &format!("{command} namespace/lab --apply")).await;
        refused.assert_failure("pass --into-recreated-namespace");
        assert_eq!(dev.status("GET", &format!("{LAB}/secrets/db"), "").await, 404);
    }

    let filled = run(dev, "undelete namespace/lab --apply --into-recreated-namespace").await;
    assert_has(&filled, &["exists Namespace lab", "created Secret lab/db"]);
}

async fn send_as(dev: &mut Dev, user: &str, method: &str, path: &str, body: &Json) {
    let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let headers =
        [("content-type", content_type), ("impersonate-user", user), ("impersonate-group", "system:masters")];
    let reply = dev.client.send(request(method, path, &headers, body.to_string())).await.unwrap();
    assert!(reply.status < 300, "{}", reply.text());
}

async fn changes_of_one_user_are_reverted(dev: &mut Dev) {
    let maps = ["shop", "lab"].map(|namespace| format!("/api/v1/namespaces/{namespace}/configmaps"));
    let [edited, deleted] = maps.clone().map(|maps| format!("{maps}/settings"));
    let mut since = String::new();
    for maps in &maps {
        let created = dev
            .ok("POST", maps, &json!({"metadata": {"name": "settings"}, "data": {"a": "1", "b": "1"}}))
            .await;
        since = format!("revision={}", created.resource_version());
    }

    send_as(dev, "deploy", "PATCH", &edited, &json!({"data": {"a": "2", "b": "2"}})).await;
    send_as(dev, "deploy", "PATCH", &format!("{SHOP}/secrets/db"), &json!({"data": {"key": "bmV3"}})).await;
    send_as(dev, "deploy", "DELETE", &deleted, &json!({})).await;
    send_as(dev, "deploy", "POST", &maps[0], &json!({"metadata": {"name": "new"}})).await;
    send_as(dev, "alice", "PATCH", &edited, &json!({"data": {"b": "3"}})).await;

    let listed = run(dev, &format!("history -A --since {since} --user deploy")).await;
    assert_has(&listed, &["configmaps/settings -n lab deleted (revision", "as deploy", "1 2 1 lab, shop"]);
    assert_has(&run(dev, &format!("history cm/settings -n lab --at {since}")).await, &[r#"data: a: "1""#]);
    let listed: Json =
        serde_json::from_str(&run(dev, &format!("history -A --since {since} --user alice -o json")).await)
            .unwrap();
    assert_eq!(listed["changes"][0]["author"]["user"], "alice");

    let mistyped = run_as(dev, "kubeconfig", &format!("revert --user delpoy --since {since}")).await;
    mistyped.assert_failure("history has no such change");
    let of_several =
        run_as(dev, "kubeconfig", &format!("revert namespace/shop --since {since} --apply")).await;
    of_several.assert_failure("several users have made these changes");

    let line = format!("revert --user deploy --since {since}");
    let plan = run(dev, &line).await;
    assert_has(
        &plan,
        &[r#"data.a: "2" -> "1""#, "update Secret shop/db data.key", "keep ConfigMap shop/new"],
    );
    assert!(!plan.contains(PASSWORD), "{plan}");

    let waiting = run_with_difference(dev, &format!("{line} --apply --delete-created")).await;
    assert_has(&waiting, &["failed ConfigMap shop/new it waits for ConfigMap shop/settings"]);
    dev.ok("GET", &format!("{}/new", maps[0]), "").await;

    for _ in 0..2 {
        let reverted =
            run_with_difference(dev, &format!("{line} --apply --delete-created --keep-going")).await;
        assert_has(
            &reverted,
            &[
                "differs ConfigMap shop/settings data.b stays, because a change that is not selected has set it since",
            ],
        );
        assert_eq!(reverted.matches("differs").count(), 1, "{reverted}");

        for (path, values) in [(&edited, ["1", "3"]), (&deleted, ["1", "1"])] {
            let object = dev.ok("GET", path, "").await;
            assert_eq!(["a", "b"].map(|key| object.text_at(&["data", key])), values);
        }
        assert_eq!(dev.status("GET", &format!("{}/new", maps[0]), "").await, 404);
        assert_widget_owns_secret(dev).await;
    }
}

/// The garbage collector would delete the older object together with its new owner. A replaced Service can't get its
/// former address by an update.
async fn revert_destroys_nothing_that_is_older(dev: &mut Dev) {
    let [maps, services] =
        ["configmaps", "services"].map(|plural| format!("/api/v1/namespaces/lab/{plural}"));
    let [older, web] = [format!("{maps}/older"), format!("{services}/web")];
    dev.ok("POST", &maps, &json!({"metadata": {"name": "older"}})).await;
    let since = dev.ok("POST", &services, &service("10.0.0.8")).await.resource_version().to_owned();

    send_as(dev, "ci", "POST", &maps, &json!({"metadata": {"name": "owner"}})).await;
    let uid = dev.ok("GET", &format!("{maps}/owner"), "").await.uid().to_owned();
    let owner = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid});
    send_as(dev, "ci", "PATCH", &older, &json!({"metadata": {"ownerReferences": [owner]}})).await;

    let mut replacement = service("10.0.0.9");
    replacement["spec"]["ports"] = json!([{"port": 81}]);
    send_as(dev, "ci", "DELETE", &web, &json!({})).await;
    send_as(dev, "ci", "POST", &services, &replacement).await;

    let line = format!("revert --user ci --since revision={since} --apply --delete-created");
    let reverted = run_with_difference(dev, &line).await;
    assert_has(
        &reverted,
        &[
            "lab/owner it is not deleted, because ConfigMap lab/older would go with it",
            "keeps its new ClusterIP",
        ],
    );

    dev.ok("GET", &older, "").await;
    let service = dev.ok("GET", &web, "").await;
    assert_eq!(service.items_at(&["spec", "ports"])[0]["port"].as_int(), Some(80));
}

async fn both_commands_have_only_the_rights_of_the_caller(dev: &mut Dev) {
    const VIEWER: &str = "viewer.kubeconfig";
    delete(dev, &format!("{SHOP}/services/web")).await;
    run_as(dev, VIEWER, "history svc/web -n shop").await.assert_failure("cannot get path");

    let rule = json!({"verbs": ["get"], "nonResourceURLs": ["/debug/history"]});
    let role = json!({"metadata": {"name": "history"}, "rules": [rule]});
    dev.ok("POST", &format!("{RBAC}/clusterroles"), &role).await;
    let binding = json!({
        "metadata": {"name": "history"}, "roleRef": {"kind": "ClusterRole", "name": "history"},
        "subjects": [{"kind": "User", "name": "viewer"}],
    });
    dev.ok("POST", &format!("{RBAC}/clusterrolebindings"), &binding).await;

    let visible = run_as(dev, VIEWER, "history -n shop").await.assert_success();
    assert!(visible.contains("services/web deleted") && !visible.contains("secrets/"), "{visible}");
    run_as(dev, VIEWER, "history secret/db -n shop").await.assert_failure("is forbidden");

    let refused = run_as(dev, VIEWER, "undelete svc/web -n shop --apply").await;
    refused.assert_failure("can't be brought back");
    assert_has(&refused.stdout, &["cannot create resource"]);
}

fn workload(name: &str, image: &str) -> Json {
    let pod =
        json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "a", "image": image}]}});
    json!({"metadata": {"name": name}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": pod}})
}

/// Writes a ReplicaSet of a Deployment with a token of the controller. History would not take an impersonated
/// controller for one.
async fn write_as_controller(dev: &mut Dev, method: &str, path: &str, mut set: Json, owner: &Value) {
    const ACCOUNTS: &str = "/api/v1/namespaces/kube-system/serviceaccounts";
    let account = dev.send("POST", ACCOUNTS, &json!({"metadata": {"name": "deployment-controller"}})).await;
    assert!([201, 409].contains(&account.status), "{}", account.text());
    let issued = dev.ok("POST", &format!("{ACCOUNTS}/deployment-controller/token"), "{}").await;
    let token = format!("Bearer {}", issued.text_at(&["status", "token"]));

    set["metadata"]["ownerReferences"] = json!([
        {"apiVersion": "apps/v1", "kind": "Deployment", "name": owner.name(), "uid": owner.uid(), "controller": true}
    ]);
    let headers = [("content-type", "application/json"), ("authorization", &token)];
    let mut controller = dev.server.connect(Identity::Anonymous, Protocol::H2).await;
    let reply = controller.send(request(method, path, &headers, set.to_string())).await.unwrap();
    assert!(reply.status < 300, "{}", reply.text());
}

#[tokio::test]
async fn undone_template_gets_no_replica_set() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let created = dev.ok("POST", &format!("{APPS}/deployments"), &workload("api", "good")).await;
    let deployment = format!("{APPS}/deployments/api");

    send_as(dev, "intruder", "PATCH", &deployment, &workload("api", "bad")).await;
    write_as_controller(dev, "POST", &format!("{APPS}/replicasets"), workload("api-bad", "bad"), &created)
        .await;
    send_as(dev, "intruder", "DELETE", &deployment, &json!({})).await;
    until_gone(dev, &format!("{APPS}/replicasets/api-bad")).await;

    let line = format!("revert --user intruder --since revision={} --apply", created.resource_version());
    assert_has(
        &run(dev, &line).await,
        &["created Deployment default/api", "skip ReplicaSet default/api-bad"],
    );
}

#[tokio::test]
async fn deployment_that_came_and_went_leaves_only_what_it_had_adopted() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let before = dev.ok("POST", &format!("{APPS}/replicasets"), &workload("older", "good")).await;
    let deployment = format!("{APPS}/deployments/bad");

    send_as(dev, "ci", "POST", &format!("{APPS}/deployments"), &workload("bad", "bad")).await;
    let created = dev.ok("GET", &deployment, "").await;
    write_as_controller(dev, "POST", &format!("{APPS}/replicasets"), workload("bad-1", "bad"), &created)
        .await;
    write_as_controller(
        dev,
        "PUT",
        &format!("{APPS}/replicasets/older"),
        workload("older", "good"),
        &created,
    )
    .await;
    send_as(dev, "ci", "DELETE", &deployment, &json!({})).await;
    until_gone(dev, &format!("{APPS}/replicasets/bad-1")).await;
    until_gone(dev, &format!("{APPS}/replicasets/older")).await;

    let line = format!("revert --user ci --since revision={} --apply", before.resource_version());
    assert_has(
        &run(dev, &line).await,
        &["skip ReplicaSet default/bad-1", "created ReplicaSet default/older"],
    );
}

#[tokio::test]
async fn dependent_of_somebody_else_that_stays_away_is_a_difference() {
    const CORE: &str = "/api/v1/namespaces/default";
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let before =
        dev.ok("POST", &format!("{CORE}/configmaps"), &json!({"metadata": {"name": "before"}})).await;
    send_as(dev, "ci", "POST", &format!("{CORE}/configmaps"), &json!({"metadata": {"name": "own"}})).await;
    let owner = dev.ok("GET", &format!("{CORE}/configmaps/own"), "").await;

    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "own", "uid": owner.uid()}]);
    let secret = json!({"metadata": {"name": "key", "ownerReferences": owners}});
    send_as(dev, "other", "POST", &format!("{CORE}/secrets"), &secret).await;
    send_as(dev, "ci", "DELETE", &format!("{CORE}/configmaps/own"), &json!({})).await;
    until_gone(dev, &format!("{CORE}/secrets/key")).await;

    let line = format!("revert --user ci --since revision={} --apply", before.resource_version());
    assert_has(&run_with_difference(dev, &line).await, &["somebody else has written it"]);
}

#[tokio::test]
async fn new_deployment_stays_if_it_has_adopted_an_older_replica_set() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let older = dev.ok("POST", &format!("{APPS}/replicasets"), &workload("older", "a")).await;
    send_as(dev, "ci", "POST", &format!("{APPS}/deployments"), &workload("new", "a")).await;
    let new = dev.ok("GET", &format!("{APPS}/deployments/new"), "").await;
    write_as_controller(dev, "PUT", &format!("{APPS}/replicasets/older"), workload("older", "a"), &new).await;

    let line =
        format!("revert --user ci --since revision={} --apply --delete-created", older.resource_version());
    assert_has(&run_with_difference(dev, &line).await, &["ReplicaSet default/older would go with it"]);
    dev.ok("GET", &format!("{APPS}/deployments/new"), "").await;
}

#[tokio::test]
async fn revert_keeps_a_later_deletion_by_somebody_else() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let object = json!({"metadata": {"name": "a"}, "data": {"a": "1"}});
    let path = format!("{CONFIG_MAPS}/a");
    let created = dev.ok("POST", CONFIG_MAPS, &object).await;

    send_as(dev, "deploy", "DELETE", &path, &json!({})).await;
    send_as(dev, "alice", "POST", CONFIG_MAPS, &object).await;
    send_as(dev, "alice", "DELETE", &path, &json!({})).await;

    let line = format!("revert --user deploy --since revision={} --apply", created.resource_version());
    assert_has(&run_with_difference(dev, &line).await, &["somebody else has deleted it since"]);
    assert_eq!(dev.status("GET", &path, "").await, 404);
}

#[tokio::test]
async fn period_of_a_revert_includes_its_last_revision_and_not_its_first() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let path = format!("{CONFIG_MAPS}/a");
    let first =
        dev.ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": "a"}, "data": {"first": "1"}})).await;
    let last = dev.ok("PATCH", &path, &json!({"data": {"last": "1"}})).await;
    dev.ok("PATCH", &path, &json!({"data": {"later": "1"}})).await;

    let period =
        format!("--since revision={} --until revision={}", first.resource_version(), last.resource_version());
    run(dev, &format!("revert configmap/a {period} --apply")).await;

    let reverted = dev.ok("GET", &path, "").await;
    assert_eq!(["first", "last", "later"].map(|key| reverted.text_at(&["data", key])), ["1", "", "1"]);
}

#[tokio::test]
async fn revert_keeps_a_deletion_through_an_owner_and_goes_on_beside_a_recreated_namespace() {
    const LAB: &str = "/api/v1/namespaces/lab";
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let named = |name: &str| json!({"metadata": {"name": name}});
    let path = format!("{CONFIG_MAPS}/dependent");
    dev.ok("POST", "/api/v1/namespaces", &named("lab")).await;
    dev.ok("POST", CONFIG_MAPS, &named("dependent")).await;
    let owner = dev.ok("POST", CONFIG_MAPS, &named("owner")).await;

    send_as(dev, "ci", "PATCH", LAB, &json!({"metadata": {"labels": {"a": "1"}}})).await;
    send_as(dev, "ci", "DELETE", &path, &json!({})).await;

    delete(dev, LAB).await;
    dev.ok("POST", "/api/v1/namespaces", &named("lab")).await;
    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner.uid()}]);
    dev.ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": "dependent", "ownerReferences": owners}})).await;
    delete(dev, &format!("{CONFIG_MAPS}/owner")).await;
    until_gone(dev, &path).await;

    let line = format!("revert --user ci --since revision={} --apply", owner.resource_version());
    assert_has(&run_with_difference(dev, &line).await, &["somebody else has deleted it since"]);
    assert_eq!(dev.status("GET", &path, "").await, 404);
}

/// Without an archive, a server does not know the times of the changes before its start.
#[tokio::test]
async fn revert_refuses_changes_that_may_be_older_than_its_time() {
    let mut dev = start(Arc::new(Directory::new()), &["--no-archive"]).await;
    dev.ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": "older"}, "data": {"a": "1"}})).await;
    let mut dev = start(dev.server.kill(), &["--no-archive"]).await;

    let line = "revert cm/older --since 20m --apply --delete-created";
    run_as(&dev, "kubeconfig", line).await.assert_failure("may be older than --since");
    dev.ok("GET", &format!("{CONFIG_MAPS}/older"), "").await;
}

#[tokio::test]
async fn revert_needs_consent_for_a_namespace_that_somebody_else_has_recreated() {
    let dev = &mut start(Arc::new(Directory::new()), &[]).await;
    let namespace = json!({"metadata": {"name": "shop"}});
    let path = format!("{SHOP}/secrets/db");
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;
    let secret = dev.ok("POST", &format!("{SHOP}/secrets"), &json!({"metadata": {"name": "db"}})).await;

    send_as(dev, "ci", "DELETE", &path, &json!({})).await;
    delete(dev, SHOP).await;
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;

    let line = format!("revert --user ci --since revision={} --apply", secret.resource_version());
    assert_has(&run_with_difference(dev, &line).await, &["the namespace shop was created again"]);
    assert_eq!(dev.status("GET", &path, "").await, 404);

    run(dev, &format!("{line} --into-recreated-namespace")).await;
    dev.ok("GET", &path, "").await;
}
