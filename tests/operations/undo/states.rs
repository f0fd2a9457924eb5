//! Stored states are the goal and the check: identity, gaps, objects that were made again, and what else the output names.

use super::plans::{config_map, revision_of, send_as_controller, start_dev, start_dev_for_controller};
use super::*;
use flate2::{Compression, write::GzEncoder};
use pintle_meta::base64;
use pintle_testkit::eventually;
use pintle_tests::released;
use std::io::Write;
use std::path::Path;

pub(super) const NAMESPACES: &str = "/api/v1/namespaces";
const SECRETS: &str = "/api/v1/namespaces/default/secrets";

fn named(name: &str) -> Json {
    json!({"metadata": {"name": name}})
}

fn secret(name: &str, value: &str) -> Json {
    json!({"metadata": {"name": name}, "stringData": {"key": value}})
}

async fn value_of(dev: &mut Dev, path: &str) -> String {
    let secret = dev.ok("GET", path, "").await;
    String::from_utf8(base64::decode(secret.text_at(&["data", "key"]).as_bytes()).unwrap()).unwrap()
}

async fn compact(dev: &Dev, revision: &str) {
    in_storage(dev, &["compaction", revision]).await;
}

/// Runs `pintle ctl` on the server's storage.
async fn in_storage(dev: &Dev, words: &[&str]) {
    let socket = dev.server.kubeconfig().with_file_name("storage/etcd.sock");
    let mut command = Command::new(pintle());
    command.args(["ctl", &format!("--endpoints=unix://{}", socket.display())]).args(words);
    program::run(command, "", TIMEOUT).await.assert_success();
}

/// Lets the user `team` read history, and do everything with the ConfigMaps and Secrets of the namespace `default`. Returns the
/// name of its kubeconfig.
pub(super) async fn narrow_user(dev: &mut Dev) -> &'static str {
    let subjects = json!([{"kind": "ServiceAccount", "name": "team", "namespace": "default"}]);
    for (scope, name, rule) in [
        ("cluster", "history", json!({"verbs": ["get"], "nonResourceURLs": ["/debug/history"]})),
        (
            "namespaces/default/",
            "data",
            json!({"verbs": ["*"], "apiGroups": [""], "resources": ["configmaps", "secrets"]}),
        ),
    ] {
        dev.ok(
            "POST",
            &format!("{RBAC}/clusterroles"),
            &json!({"metadata": {"name": name}, "rules": [rule]}),
        )
        .await;
        let binding = json!({"metadata": {"name": name}, "roleRef": {"kind": "ClusterRole", "name": name}, "subjects": subjects});
        dev.ok("POST", &format!("{RBAC}/{scope}rolebindings"), &binding).await;
    }

    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    dev.ok("POST", accounts, &named("team")).await;
    let issued = dev.ok("POST", &format!("{accounts}/team/token"), "{}").await;
    let cluster =
        json!({"server": format!("https://{}", dev.server.address), "certificate-authority": "pki/ca.crt"});
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "team",
        "clusters": [{"name": "team", "cluster": cluster}],
        "users": [{"name": "team", "user": {"token": issued.text_at(&["status", "token"])}}],
        "contexts": [{"name": "team", "context": {"cluster": "team", "user": "team"}}],
    });
    std::fs::write(dev.server.kubeconfig().with_file_name("team.kubeconfig"), kubeconfig.to_string())
        .unwrap();
    "team.kubeconfig"
}

#[tokio::test]
async fn no_command_writes_into_the_next_namespace_of_a_name() {
    let dev = &mut start_dev().await;
    let path = format!("{SHOP}/secrets/db");
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    let since = revision_of(&dev.ok("POST", &format!("{SHOP}/secrets"), &secret("db", "first")).await);
    delete(dev, SHOP).await;
    dev.ok("POST", NAMESPACES, &named("shop")).await;

    let undelete = run_with_difference(dev, "undelete secret/db -n shop --apply").await;
    assert_has(&undelete, &["failed Secret shop/db the namespace shop was created again"]);
    assert_eq!(dev.status("GET", &path, "").await, 404);

    // The Secret went with its namespace, so the one that has its name now is not new.
    dev.ok("POST", &format!("{SHOP}/secrets"), &secret("db", "second")).await;
    let revert = format!("revert secret/db -n shop --since {since} --delete-created --overwrite --apply");
    run_with_difference(dev, &revert).await;
    assert_eq!(value_of(dev, &path).await, "second");

    run(dev, &format!("{revert} --into-recreated-namespace")).await;
    assert_eq!(value_of(dev, &path).await, "first");
}

#[tokio::test]
async fn object_that_was_made_again_differs_until_it_is_overwritten() {
    let dev = &mut start_dev().await;
    for (name, value) in [("equal", "old"), ("other", "new"), ("frozen", "new")] {
        let mut object = secret(name, "old");
        object["immutable"] = (name == "frozen").into();
        dev.ok("POST", SECRETS, &object).await;
        delete(dev, &format!("{SECRETS}/{name}")).await;
        object["stringData"]["key"] = value.into();
        dev.ok("POST", SECRETS, &object).await;
    }

    let line = "undelete secret equal other frozen";
    let plan = run(dev, line).await;
    assert_has(
        &plan,
        &["exists Secret default/equal", "differs Secret default/other it is not as it was: data.key;"],
    );
    run_with_difference(dev, &format!("{line} --apply")).await;
    assert_eq!(value_of(dev, &format!("{SECRETS}/other")).await, "new");

    let overwritten = run(dev, &format!("{line} --overwrite --apply")).await;
    assert_has(&overwritten, &["updated Secret default/other", "replaced Secret default/frozen"]);
    for name in ["other", "frozen"] {
        assert_eq!(value_of(dev, &format!("{SECRETS}/{name}")).await, "old");
    }
    run(dev, &format!("{line} --apply")).await;
}

#[tokio::test]
async fn overwriting_in_a_revert_takes_only_the_fields_of_the_undone_edits() {
    let dev = &mut start_dev().await;
    let path = format!("{CONFIG_MAPS}/a");
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("a")).await);
    send_as(dev, "ci", "PATCH", &path, &json!({"data": {"a": "2"}})).await;
    send_as(dev, "alice", "PATCH", &path, &json!({"data": {"a": "3", "b": "3"}})).await;

    let output = run(dev, &format!("revert --user ci --since {since} --overwrite --apply")).await;
    assert_has(&output, &[r#"since then: data.b: none -> "3""#]);
    assert_eq!(dev.ok("GET", &path, "").await["data"], Value::from([("a", "1".into()), ("b", "3".into())]));
}

#[tokio::test]
async fn gap_is_a_refusal_and_its_advice_works() {
    let dev = &mut start(Arc::new(Directory::new()), &["--no-archive"]).await;
    let path = format!("{CONFIG_MAPS}/a");
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("a")).await);
    let first_bad = dev.ok("PATCH", &path, &json!({"data": {"a": "2"}})).await;
    compact(dev, first_bad.resource_version()).await;
    let last = dev.ok("PATCH", &path, &json!({"data": {"a": "3"}})).await;

    let refused = run_as(dev, "kubeconfig", &format!("revert cm/a --since {since} --apply")).await;
    refused.assert_failure(&format!("pass --since {}", revision_of(&first_bad)));
    assert_has(&refused.stdout, &["ConfigMap default/a", "Nothing was changed."]);
    assert_eq!(dev.ok("GET", &path, "").await, last);

    run(dev, &format!("revert cm/a --since {} --apply", revision_of(&first_bad))).await;
    assert_eq!(dev.ok("GET", &path, "").await["data"], first_bad["data"]);
}

#[tokio::test]
async fn time_before_the_creation_of_the_cluster_is_no_gap() {
    let dev = &mut start(Arc::new(Directory::new()), &["--no-archive"]).await;
    let path = format!("{CONFIG_MAPS}/a");
    let created = dev.ok("POST", CONFIG_MAPS, &config_map("a")).await;
    // A server does not know the times of the changes in its first second.
    eventually!(run_as(dev, "kubeconfig", "history configmap/a --at 0s").await.code == Some(0)).await;
    send_as(dev, "ci", "PATCH", &path, &json!({"data": {"a": "2"}})).await;
    // As for a tenant of storage that was compacted before the tenant came.
    let system = dev.ok("GET", &format!("{NAMESPACES}/kube-system"), "").await;
    compact(dev, &(system.resource_version().parse::<u64>().unwrap() - 1).to_string()).await;

    run(dev, "revert --user ci --since 1h --apply").await;
    assert_eq!(dev.ok("GET", &path, "").await["data"], created["data"]);
}

#[tokio::test]
async fn what_else_went_missing_is_named() {
    let dev = &mut start_dev_for_controller().await;
    dev.ok("POST", CONFIG_MAPS, &config_map("a")).await;
    dev.ok("POST", &format!("{RBAC}/clusterroles"), &named("reader")).await;
    let since = revision_of(&dev.ok("POST", SECRETS, &secret("token", "a")).await);
    send_as(dev, "ci", "DELETE", &format!("{CONFIG_MAPS}/a"), &json!({})).await;
    send_as_controller(dev, "DELETE", &format!("{SECRETS}/token"), &json!({})).await;
    send_as(dev, "alice", "DELETE", &format!("{RBAC}/clusterroles/reader"), &json!({})).await;

    for line in ["undelete cm/a", &format!("revert namespace/default --user ci --since {since} --apply")] {
        assert_has(
            &run(dev, line).await,
            &["missing Secret default/token deleted by", "missing ClusterRole reader"],
        );
    }
    assert_eq!(dev.status("GET", &format!("{SECRETS}/token"), "").await, 404);
}

#[tokio::test]
async fn object_in_the_place_of_one_that_a_controller_has_deleted_is_not_new() {
    let dev = &mut start_dev_for_controller().await;
    let since = revision_of(&dev.ok("POST", SECRETS, &secret("a", "old")).await);
    send_as_controller(dev, "DELETE", &format!("{SECRETS}/a"), &json!({})).await;
    send_as(dev, "ci", "POST", SECRETS, &secret("a", "new")).await;

    let output =
        run_with_difference(dev, &format!("revert --user ci --since {since} --delete-created --apply")).await;
    assert_has(&output, &["it has taken the place of an object", "missing Secret default/a"]);
    dev.ok("GET", &format!("{SECRETS}/a"), "").await;
}

#[tokio::test]
async fn user_with_few_rights_undeletes_and_deletes_nothing() {
    let dev = &mut start_dev().await;
    let team = narrow_user(dev).await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("old")).await);
    delete(dev, &format!("{CONFIG_MAPS}/old")).await;
    send_as(dev, "ci", "POST", CONFIG_MAPS, &config_map("new")).await;

    run_as(dev, team, "undelete cm/old --apply").await.assert_success();
    let revert = format!("revert -n default --user ci --since {since} --delete-created --apply");
    let refused = run_as(dev, team, &revert).await;
    refused.assert_failure("can't be brought back");
    assert_has(&refused.stdout, &["which you may not list"]);
    dev.ok("GET", &format!("{CONFIG_MAPS}/new"), "").await;
}

#[tokio::test]
async fn release_with_records_elsewhere_is_undone_as_a_whole() {
    let dev = &mut start_dev().await;
    let record = |revision: u8, status: &str| {
        let mut content = GzEncoder::new(Vec::new(), Compression::fast());
        content.write_all(json!({"name": "app", "namespace": "shop"}).to_string().as_bytes()).unwrap();
        let labels = json!({"owner": "helm", "name": "app", "status": status});
        let metadata = json!({"name": format!("sh.helm.release.v1.app.v{revision}"), "labels": labels});
        json!({"metadata": metadata, "stringData": {"release": base64::encode(&content.finish().unwrap())}})
    };
    let record_path = |revision: u8| format!("{SECRETS}/sh.helm.release.v1.app.v{revision}");
    let annotations = json!({"meta.helm.sh/release-name": "app", "meta.helm.sh/release-namespace": "shop"});
    let object = json!({"metadata": {"name": "app", "annotations": annotations}});
    let collections = [format!("{SHOP}/configmaps"), format!("{RBAC}/clusterroles")];
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    for collection in &collections {
        dev.ok("POST", collection, &object).await;
    }
    let since = revision_of(&dev.ok("POST", SECRETS, &record(1, "deployed")).await);

    send_as(dev, "flux", "POST", SECRETS, &record(2, "pending-upgrade")).await;
    for collection in &collections {
        let path = format!("{collection}/app?fieldManager=helm-controller");
        send_as(dev, "flux", "PATCH", &path, &json!({"metadata": {"labels": {"version": "2"}}})).await;
    }
    send_as(dev, "flux", "PATCH", &record_path(1), &record(1, "superseded")).await;
    send_as(dev, "flux", "PATCH", &record_path(2), &record(2, "deployed")).await;

    run(dev, &format!("revert namespace/shop --since {since} --apply")).await;
    for collection in &collections {
        assert!(dev.ok("GET", &format!("{collection}/app"), "").await["metadata"]["labels"].is_empty());
    }
    assert_eq!(
        dev.ok("GET", &record_path(1), "").await.text_at(&["metadata", "labels", "status"]),
        "deployed"
    );
    assert_eq!(dev.status("GET", &record_path(2), "").await, 404);
}

#[tokio::test]
async fn stateful_set_with_a_stuck_pod_is_named_with_its_cure() {
    let dev = &mut start_dev_for_controller().await;
    let set = format!("{APPS}/statefulsets/db");
    let created = dev.ok("POST", &format!("{APPS}/statefulsets"), &workload("db", "good")).await;
    send_as(dev, "ci", "PATCH", &set, &workload("db", "typo")).await;

    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": created.uid(), "controller": true});
    let metadata = json!({"name": "db-0", "labels": {"a": "b", "controller-revision-hash": "typo"}, "ownerReferences": [owner]});
    let pod = json!({"metadata": metadata, "spec": {"containers": [{"name": "a", "image": "typo"}]}});
    send_as_controller(dev, "POST", "/api/v1/namespaces/default/pods", &pod).await;
    // As its controller writes it after the revert.
    let status = json!({"status": {"observedGeneration": 3, "updateRevision": "good"}});
    send_as_controller(dev, "PATCH", &format!("{set}/status"), &status).await;

    let output = run(dev, &format!("revert --user ci --since {} --apply", revision_of(&created))).await;
    assert_has(
        &output,
        &["StatefulSet default/db has 0 of 1 Pods ready", "`kubectl delete pod/db-0 -n default"],
    );
}

#[tokio::test]
async fn list_hides_controllers_and_ends_with_the_command_that_undoes_it() {
    let dev = &mut start_dev_for_controller().await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("edited")).await);
    send_as(dev, "ci", "PATCH", &format!("{CONFIG_MAPS}/edited"), &json!({"data": {"a": "2"}})).await;
    send_as_controller(dev, "POST", CONFIG_MAPS, &config_map("noise")).await;
    send_as(dev, "alice", "POST", CONFIG_MAPS, &config_map("new")).await;

    let line = format!("history --since {since}");
    assert_has(&run(dev, &format!("{line} --controllers")).await, &["configmaps/noise created"]);
    let list = run_as(dev, "kubeconfig", &line).await.assert_success();
    assert!(!list.contains("noise") && list.contains("--controllers shows them"), "{list}");

    let advised = list.lines().last().unwrap().split('`').nth(1).unwrap().strip_prefix("pintle ").unwrap();
    let mut command = Command::new("/bin/sh");
    command.arg("-c").arg(format!("\"$0\" {advised} --apply")).arg(pintle());
    program::run(command, "", TIMEOUT).await.assert_success();
    assert_eq!(dev.ok("GET", &format!("{CONFIG_MAPS}/edited"), "").await.text_at(&["data", "a"]), "1");
    assert_eq!(dev.status("GET", &format!("{CONFIG_MAPS}/new"), "").await, 404);
}

#[tokio::test]
async fn revisions_select_exactly_their_changes() {
    let dev = &mut start_dev().await;
    let path = format!("{CONFIG_MAPS}/edited");
    dev.ok("POST", CONFIG_MAPS, &config_map("edited")).await;

    let mut revisions = Vec::new();
    for (user, data) in
        [("ci", json!({"a": "7"})), ("ci", json!({"b": "kept"})), ("alice", json!({"a": "0"}))]
    {
        send_as(dev, user, "PATCH", &path, &json!({"data": data})).await;
        revisions.push(dev.ok("GET", &path, "").await.resource_version().to_owned());
    }

    for _ in 0..2 {
        run(dev, &format!("revert -A --revisions {},{} --apply", revisions[0], revisions[2])).await;
        let data = dev.ok("GET", &path, "").await["data"].clone();
        assert_eq!([data.text_at(&["a"]), data.text_at(&["b"])], ["1", "kept"]);
    }
}

#[tokio::test]
async fn field_manager_selects_no_deletion_without_a_user() {
    let dev = &mut start_dev().await;
    dev.ok("POST", CONFIG_MAPS, &config_map("revoked")).await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("web")).await);
    dev.ok("PATCH", &format!("{CONFIG_MAPS}/web?fieldManager=helm"), &json!({"data": {"a": "bad"}})).await;
    in_storage(dev, &["del", "/registry/configmaps/default/revoked"]).await;

    let output =
        run_as(dev, "kubeconfig", &format!("revert ns/default --field-manager helm --since {since} --apply"))
            .await;
    output.assert_failure("history may lack others");
    assert_eq!(dev.ok("GET", &format!("{CONFIG_MAPS}/web"), "").await.text_at(&["data", "a"]), "1");
    assert_eq!(dev.status("GET", &format!("{CONFIG_MAPS}/revoked"), "").await, 404);
}

#[tokio::test]
async fn history_of_a_deleted_namespace_advises_its_undelete() {
    let dev = &mut start_dev().await;
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    delete(dev, SHOP).await;

    for line in ["history -n shop", "history ns/shop"] {
        assert_has(&run(dev, line).await, &["`pintle undelete namespaces/shop "]);
    }
}

#[tokio::test]
async fn saved_replacement_does_not_undo_a_later_deletion() {
    let dev = &mut start_dev().await;
    let path = format!("{SECRETS}/a");
    let frozen =
        |value: &str| json!({"metadata": {"name": "a"}, "immutable": true, "stringData": {"key": value}});
    let since = revision_of(&dev.ok("POST", SECRETS, &frozen("old")).await);
    send_as(dev, "ci", "DELETE", &path, &json!({})).await;
    send_as(dev, "ci", "POST", SECRETS, &frozen("new")).await;

    let file = dev.server.kubeconfig().with_file_name("plan.json");
    let save = format!("revert --user ci --since {since} --delete-created --save-plan {}", file.display());
    assert_has(&run(dev, &save).await, &["replace Secret default/a"]);
    delete(dev, &path).await;

    run_with_difference(dev, &format!("revert --plan {} --apply", file.display())).await;
    assert_eq!(dev.status("GET", &path, "").await, 404);
}

/// Lets the program of an earlier release save the plan of an `undelete`. Returns the command that applies it.
async fn save_plan_with(program: &Path, dev: &Dev, line: &str, file: &str) -> String {
    let file = dev.server.kubeconfig().with_file_name(file);
    let mut command = Command::new(program);
    command.args(line.split(' ')).arg("--save-plan").arg(&file);
    command.arg("--kubeconfig").arg(dev.server.kubeconfig());
    program::run(command, "", TIMEOUT).await.assert_success();
    format!("undelete --plan {} --apply", file.display())
}

/// Deletes the namespace `shop` with its Secret `db`, and brings both back with a plan that this program has saved.
async fn undelete_shop_with_plan_of(program: &Path, dev: &mut Dev) {
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    dev.ok("POST", &format!("{SHOP}/secrets"), &secret("db", "first")).await;
    delete(dev, SHOP).await;

    let of_namespace = save_plan_with(program, dev, "undelete namespace/shop", "namespace.json").await;
    run(dev, &of_namespace).await;
    assert_eq!(value_of(dev, &format!("{SHOP}/secrets/db")).await, "first");
}

#[tokio::test]
async fn plans_of_release_0_4_are_applied_and_keep_out_of_a_later_namespace() {
    let directory = Directory::new();
    let Some(earlier) = released("dd422fa", &directory) else { return };
    let dev = &mut start_dev().await;
    undelete_shop_with_plan_of(&earlier, dev).await;

    // Such a plan has only the times of creation, in whole seconds. The run above has waited for two of them.
    delete(dev, SHOP).await;
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    let of_secret = save_plan_with(&earlier, dev, "undelete secret/db -n shop", "secret.json").await;
    assert_has(&run_with_difference(dev, &of_secret).await, &["the namespace shop was created again"]);
    assert_eq!(dev.status("GET", &format!("{SHOP}/secrets/db"), "").await, 404);
}

#[tokio::test]
async fn plans_of_release_0_5_are_applied_and_keep_out_of_a_later_namespace() {
    let directory = Directory::new();
    let Some(earlier) = released("30f378b", &directory) else { return };
    let dev = &mut start_dev().await;
    undelete_shop_with_plan_of(&earlier, dev).await;

    // That release would notice a later namespace itself, so it saves the plan before there is one.
    let path = format!("{SHOP}/secrets/db");
    delete(dev, &path).await;
    let of_secret = save_plan_with(&earlier, dev, "undelete secret/db -n shop", "secret.json").await;
    delete(dev, SHOP).await;
    dev.ok("POST", NAMESPACES, &named("shop")).await;
    let applied = run_as(dev, "kubeconfig", &of_secret).await;
    applied.assert_failure("the namespace shop was created after the plan was saved");
    assert_eq!(dev.status("GET", &path, "").await, 404);
}

#[tokio::test]
async fn service_keeps_its_address_and_its_endpoints() {
    let dev = &mut start_dev().await;
    let [services, endpoints] =
        ["services", "endpoints"].map(|plural| format!("{NAMESPACES}/default/{plural}"));
    let path = format!("{services}/web");
    dev.ok("POST", &services, &service("10.0.0.7")).await;
    delete(dev, &path).await;
    let since = revision_of(&dev.ok("POST", &endpoints, &named("web")).await);
    let mut new = service("10.0.0.8");
    new["spec"]["ports"] = json!([{"port": 81}]);
    let new = dev.ok("POST", &services, &new).await;

    let revert = format!("revert svc/web --since {since} --delete-created --apply");
    assert_has(&run_with_difference(dev, &revert).await, &["its hand-written Endpoints would go with it"]);

    assert_has(
        &run_with_difference(dev, "undelete svc/web --overwrite --apply").await,
        &["keeps its new ClusterIP"],
    );
    let live = dev.ok("GET", &path, "").await;
    assert_eq!((live.uid(), live.items_at(&["spec", "ports"])[0]["port"].as_int()), (new.uid(), Some(80)));
    assert!(!run(dev, "undelete svc/web").await.contains("--overwrite"));
    dev.ok("GET", &format!("{endpoints}/web"), "").await;
}

#[tokio::test]
async fn release_that_has_gone_on_is_not_mixed_with_its_stored_state() {
    let dev = &mut start_dev().await;
    let record = |revision: u8, status: &str| {
        let labels = json!({"owner": "helm", "name": "app", "status": status});
        json!({"metadata": {"name": format!("sh.helm.release.v1.app.v{revision}"), "labels": labels}})
    };
    let record_path = |revision: u8| format!("{SECRETS}/sh.helm.release.v1.app.v{revision}");
    let path = format!("{CONFIG_MAPS}/app");
    let mut object = config_map("app");
    object["metadata"]["annotations"] =
        json!({"meta.helm.sh/release-name": "app", "meta.helm.sh/release-namespace": "default"});
    dev.ok("POST", CONFIG_MAPS, &object).await;
    dev.ok("POST", SECRETS, &record(1, "superseded")).await;
    let at = revision_of(&dev.ok("POST", SECRETS, &record(2, "deployed")).await);
    let line = format!("undelete namespace/default --at {at} --apply");

    dev.ok("PATCH", &record_path(2), &record(2, "superseded")).await;
    dev.ok("POST", SECRETS, &record(3, "deployed")).await;
    let upgraded = dev.ok("PATCH", &path, &json!({"data": {"a": "3"}})).await;
    assert!(!run_with_difference(dev, &line).await.contains("--overwrite"));
    assert_has(
        &run_with_difference(dev, &format!("{line} --overwrite")).await,
        &["has gone on to revision 3"],
    );
    assert_eq!(dev.ok("GET", &path, "").await, upgraded);

    for revision in 1..=3 {
        delete(dev, &record_path(revision)).await;
    }
    dev.ok("POST", SECRETS, &record(1, "deployed")).await;
    delete(dev, &path).await;
    assert_has(&run_with_difference(dev, &line).await, &["its release was installed again"]);
    for left_out in [&record_path(2), &path] {
        assert_eq!(dev.status("GET", left_out, "").await, 404, "{left_out}");
    }

    run(dev, &format!("{line} --overwrite")).await;
    assert_eq!(dev.ok("GET", &path, "").await.text_at(&["data", "a"]), "1");

    // Helm prunes the first records, so a new installation may share no name with the stored ones.
    delete(dev, &record_path(1)).await;
    delete(dev, &record_path(2)).await;
    dev.ok("POST", SECRETS, &record(1, "deployed")).await;
    let by_name = "undelete secret/sh.helm.release.v1.app.v2 --overwrite --apply";
    assert_has(&run_with_difference(dev, by_name).await, &["has gone on to revision 1"]);
    assert_eq!(dev.status("GET", &record_path(2), "").await, 404);
}

#[tokio::test]
async fn earlier_deletions_of_the_name_are_named_with_their_moments() {
    let dev = &mut start_dev().await;
    let path = format!("{SECRETS}/a");
    let mut plan = String::new();
    for (value, has_note) in [("first", false), ("second", true), ("third", true)] {
        dev.ok("POST", SECRETS, &secret("a", value)).await;
        delete(dev, &path).await;
        plan = run(dev, "undelete secret/a").await;
        assert_eq!(plan.contains("secrets/a had been deleted before"), has_note);
    }

    let oldest = plan.split('`').rfind(|part| part.starts_with("--at revision=")).unwrap();
    run(dev, &format!("undelete secret/a {oldest} --apply")).await;
    assert_eq!(value_of(dev, &path).await, "first");
}

#[tokio::test]
async fn replacement_takes_no_dependent_whose_deletion_may_have_to_wait() {
    let dev = &mut start_dev().await;
    let path = format!("{SECRETS}/a");
    let frozen =
        |value: &str| json!({"metadata": {"name": "a"}, "immutable": true, "stringData": {"key": value}});
    let since = revision_of(&dev.ok("POST", SECRETS, &frozen("old")).await);
    delete(dev, &path).await;
    let new = dev.ok("POST", SECRETS, &frozen("new")).await;
    let owners = json!([{"apiVersion": "v1", "kind": "Secret", "name": "a", "uid": new.uid()}]);
    dev.ok("POST", CONFIG_MAPS, &json!({"metadata": {"name": "child", "ownerReferences": owners}})).await;

    let output =
        run_with_difference(dev, &format!("revert ns/default --since {since} --delete-created --apply"))
            .await;
    assert_has(&output, &["ConfigMap default/child would go with it"]);
    assert_eq!(dev.ok("GET", &path, "").await, new);
}
