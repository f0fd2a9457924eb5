//! Saved plans, dry runs, replacements, and what a plan does about the time around an incident.

use super::*;
use std::os::unix::fs::PermissionsExt;

pub(super) async fn start_dev() -> Dev {
    start(Arc::new(Directory::new()), &[]).await
}

/// History takes an impersonated controller for a person, so this server has a token for one.
pub(super) async fn start_dev_for_controller() -> Dev {
    let directory = Arc::new(Directory::new());
    let tokens = "manager,system:kube-controller-manager,1,system:masters\n";
    let flag = directory.write_flag("--token-auth-file", "controller.csv", tokens);
    start(directory, &["--", &flag]).await
}

pub(super) async fn send_as_controller(dev: &Dev, method: &str, path: &str, body: &Json) {
    let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let headers = [("content-type", content_type), ("authorization", "Bearer manager")];
    let mut client = dev.server.connect(Identity::Anonymous, Protocol::H2).await;
    let reply = client.send(request(method, path, &headers, body.to_string())).await.unwrap();
    assert!(reply.status < 300, "{}", reply.text());
}

pub(super) fn config_map(name: &str) -> Json {
    json!({"metadata": {"name": name}, "data": {"a": "1"}})
}

pub(super) fn revision_of(object: &Value) -> String {
    format!("revision={}", object.resource_version())
}

#[tokio::test]
async fn saved_plan_makes_only_its_own_writes() {
    let dev = &mut start_dev().await;
    let path = |name: &str| format!("{CONFIG_MAPS}/{name}");
    let mut since = String::new();
    for name in ["deleted", "edited", "skipped", "later"] {
        since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map(name)).await);
    }
    let edit = json!({"data": {"a": "2"}});
    send_as(dev, "ci", "DELETE", &path("deleted"), &json!({})).await;
    send_as(dev, "ci", "PATCH", &path("edited"), &edit).await;
    send_as(dev, "ci", "PATCH", &path("skipped"), &edit).await;
    send_as(dev, "ci", "POST", CONFIG_MAPS, &config_map("new")).await;

    let file = dev.server.kubeconfig().with_file_name("plan.json");
    let save = format!("revert --user ci --since {since} --delete-created --save-plan {}", file.display());
    assert_has(&run(dev, &save).await, &["delete ConfigMap default/new", "History reaches back to"]);
    assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    run_as(dev, "kubeconfig", &save).await.assert_failure("name a new file");

    send_as(dev, "ci", "PATCH", &path("later"), &edit).await;
    send_as(dev, "alice", "PATCH", &path("new"), &edit).await;
    let apply = format!("revert --plan {} --apply", file.display());
    run_as(&start_dev().await, "kubeconfig", &apply).await.assert_failure("for another cluster");
    run_as(dev, "kubeconfig", &format!("{apply} --skip skipped")).await.assert_failure("has no row");

    for _ in 0..2 {
        let output = run_with_difference(dev, &format!("{apply} --skip 'ConfigMap default/skipped'")).await;
        assert_has(&output, &["failed ConfigMap default/new it has changed since the plan was saved"]);
        for (name, value) in
            [("deleted", "1"), ("edited", "1"), ("skipped", "2"), ("later", "2"), ("new", "2")]
        {
            assert_eq!(dev.ok("GET", &path(name), "").await.text_at(&["data", "a"]), value, "{name}");
        }
    }

    delete(dev, &path("deleted")).await;
    assert_has(
        &run_with_difference(dev, &apply).await,
        &["default/deleted somebody has written or deleted it"],
    );
}

#[tokio::test]
async fn saved_plan_notices_what_others_have_done_since() {
    let dev = &mut start_dev().await;
    let secrets = format!("{SHOP}/secrets");
    let settings = format!("{CONFIG_MAPS}/settings");
    let namespace = json!({"metadata": {"name": "shop"}});
    let record = |revision: u8| {
        let labels = json!({"owner": "helm", "name": "app"});
        json!({"metadata": {"name": format!("sh.helm.release.v1.app.v{revision}"), "labels": labels}})
    };
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("settings")).await);
    send_as(dev, "ci", "POST", &secrets, &record(2)).await;
    send_as(dev, "ci", "PATCH", &settings, &json!({"data": {"a": "2"}})).await;

    let file = dev.server.kubeconfig().with_file_name("plan.json");
    run(dev, &format!("revert --user ci --since {since} --save-plan {}", file.display())).await;
    let apply = format!("revert --plan {} --apply", file.display());

    for value in ["3", "2"] {
        dev.ok("PATCH", &settings, &json!({"data": {"a": value}})).await;
    }
    assert_has(
        &run_with_difference(dev, &apply).await,
        &["failed ConfigMap default/settings it has changed since"],
    );

    dev.ok("POST", &secrets, &record(2)).await;
    run_as(dev, "kubeconfig", &apply).await.assert_failure("app.v2 was created after the plan was saved");

    delete(dev, SHOP).await;
    dev.ok("POST", "/api/v1/namespaces", &namespace).await;
    run_as(dev, "kubeconfig", &apply).await.assert_failure("the namespace shop was created after");
}

#[tokio::test]
async fn owner_of_an_object_that_stays_is_not_deleted() {
    let dev = &mut start_dev().await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("older")).await);
    let owner = dev.ok("POST", CONFIG_MAPS, &config_map("owner")).await;
    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": owner.uid()}]);
    let newer = dev.ok("POST", CONFIG_MAPS, &config_map("newer")).await;
    dev.ok("PATCH", &format!("{CONFIG_MAPS}/newer"), &json!({"metadata": {"ownerReferences": owners}})).await;

    let file = dev.server.kubeconfig().with_file_name("plan.json");
    let line = format!("revert -n default --since {since} --delete-created");
    run(dev, &format!("{line} --save-plan {}", file.display())).await;
    let skipping =
        run_with_difference(dev, &format!("{line} --apply --skip 'ConfigMap default/newer'")).await;
    assert_has(&skipping, &["ConfigMap default/newer would go with it"]);

    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "newer", "uid": newer.uid()}]);
    dev.ok("PATCH", &format!("{CONFIG_MAPS}/older"), &json!({"metadata": {"ownerReferences": owners}})).await;
    let saved = run_with_difference(dev, &format!("revert --plan {} --apply", file.display())).await;
    assert_has(
        &saved,
        &["default/owner it is not deleted, because ConfigMap default/older would go with it"],
    );
    dev.ok("GET", &format!("{CONFIG_MAPS}/owner"), "").await;
}

#[tokio::test]
async fn only_what_controllers_have_made_goes_with_a_new_object() {
    let dev = &mut start_dev().await;
    let since = revision_of(&dev.ok("POST", CONFIG_MAPS, &config_map("older")).await);
    let account = "system:serviceaccount:default:operator";
    for (manager, user) in [("operator", account), ("kubectl-create", account), ("dashboard", "alice")] {
        send_as(dev, "ci", "POST", CONFIG_MAPS, &config_map(manager)).await;
        let owner = dev.ok("GET", &format!("{CONFIG_MAPS}/{manager}"), "").await;
        let mut dependent = config_map(&format!("by-{manager}"));
        dependent["metadata"]["ownerReferences"] = json!([
            {"apiVersion": "v1", "kind": "ConfigMap", "name": manager, "uid": owner.uid(), "controller": true}
        ]);
        send_as(dev, user, "POST", &format!("{CONFIG_MAPS}?fieldManager={manager}"), &dependent).await;
    }

    let plan = run(dev, &format!("revert --user ci --since {since} --delete-created")).await;
    assert_has(&plan, &["delete ConfigMap default/operator", "default/by-kubectl-create would go with it"]);
    assert_has(
        &plan,
        &["failed ConfigMap default/dashboard it is not deleted, because ConfigMap default/by-dashboard"],
    );
}

#[tokio::test]
async fn release_that_helm_could_not_upgrade_is_no_success() {
    let dev = &mut start_dev().await;
    let name = "sh.helm.release.v1.app.v1";
    let path = format!("{CONFIG_MAPS}/{name}");
    let record = |status: &str| json!({"metadata": {"name": name, "labels": {"status": status}}});
    let deployed = revision_of(&dev.ok("POST", CONFIG_MAPS, &record("deployed")).await);
    let uninstalling = revision_of(&dev.ok("PATCH", &path, &record("uninstalling")).await);
    dev.ok("PATCH", &path, &record("uninstalled")).await;

    let undelete = format!("undelete namespace/default --at {deployed} --apply");
    assert_has(&run_with_difference(dev, &undelete).await, &[r#"status: "deployed" -> "uninstalled""#]);
    let revert = format!("revert namespace/default --since {uninstalling} --apply");
    assert_has(&run_with_difference(dev, &revert).await, &["its status is uninstalling"]);
}

#[tokio::test]
async fn immutable_field_is_undone_by_a_replacement_with_consent() {
    let dev = &mut start_dev().await;
    let bindings = format!("{RBAC}/clusterrolebindings");
    let path = format!("{bindings}/app");
    let binding =
        |role: &str| json!({"metadata": {"name": "app"}, "roleRef": {"kind": "ClusterRole", "name": role}});
    dev.ok("POST", CONFIG_MAPS, &config_map("frozen")).await;
    let since = revision_of(&dev.ok("POST", &bindings, &binding("view")).await);
    send_as(dev, "ci", "DELETE", &path, &json!({})).await;
    send_as(dev, "ci", "POST", &bindings, &binding("admin")).await;
    send_as(dev, "alice", "PATCH", &format!("{CONFIG_MAPS}/frozen"), &json!({"immutable": true})).await;

    let of_older_object = run(dev, &format!("revert --user alice --since {since} --delete-created")).await;
    assert_has(&of_older_object, &["update ConfigMap default/frozen the server rejects it"]);

    let line = format!("revert --user ci --since {since}");
    assert_has(
        &run_with_difference(dev, &format!("{line} --apply")).await,
        &["no update can undo that; --delete-created"],
    );
    assert_has(&run(dev, &format!("{line} --delete-created")).await, &["replace ClusterRoleBinding app"]);
    assert_eq!(dev.ok("GET", &path, "").await.text_at(&["roleRef", "name"]), "admin");

    for _ in 0..2 {
        run(dev, &format!("{line} --delete-created --apply")).await;
        assert_eq!(dev.ok("GET", &path, "").await.text_at(&["roleRef", "name"]), "view");
    }
}

#[tokio::test]
async fn volume_of_a_namespace_that_is_being_deleted_is_retained() {
    let dev = &mut start_dev().await;
    let claim = format!("{SHOP}/persistentvolumeclaims/data");
    let volume = format!("{VOLUMES}/disk");
    fill_namespace(dev).await;
    dev.ok("PATCH", &volume, &json!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}})).await;
    dev.ok("PATCH", &claim, &json!({"metadata": {"finalizers": ["example.com/in-use"]}})).await;
    dev.ok("DELETE", SHOP, "").await;

    assert_has(&run(dev, "undelete ns/shop").await, &["retain PersistentVolume disk", "erases each volume"]);
    assert_has(
        &run_with_difference(dev, "undelete ns/shop --apply").await,
        &["retained PersistentVolume disk"],
    );
    assert_eq!(
        dev.ok("GET", &volume, "").await.text_at(&["spec", "persistentVolumeReclaimPolicy"]),
        "Retain"
    );
}

#[tokio::test]
async fn later_apply_with_the_same_manager_keeps_its_fields() {
    let dev = &mut start_dev().await;
    let path = format!("{CONFIG_MAPS}/a?fieldManager=shared");
    let apply = async |dev: &mut Dev, data: Json| {
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": data});
        dev.apply(&path, &object).await.json()
    };
    let since = revision_of(&apply(dev, json!({"mode": "good", "kept": "1"})).await);
    let until = revision_of(&apply(dev, json!({"mode": "bad", "kept": "1"})).await);
    apply(dev, json!({"mode": "bad", "kept": "1", "later": "1"})).await;

    run(dev, &format!("revert cm/a --since {since} --until {until} --apply")).await;
    assert_eq!(apply(dev, json!({"kept": "1"})).await["data"], Value::from([("kept", "1".into())]));
}

#[tokio::test]
async fn later_applies_keep_their_values_and_their_fields() {
    let dev = &mut start_dev().await;
    let path = format!("{CONFIG_MAPS}/a");
    let apply = async |dev: &mut Dev, user: &str, data: Json| {
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": data});
        let headers = [
            ("content-type", "application/apply-patch+yaml"),
            ("impersonate-user", user),
            ("impersonate-group", "system:masters"),
        ];
        let url = format!("{path}?fieldManager={user}");
        let reply = dev.client.send(request("PATCH", &url, &headers, object.to_string())).await.unwrap();
        assert!(reply.status < 300, "{}", reply.text());
        reply.json()
    };

    let since = revision_of(&apply(dev, "ci", json!({"mode": "good", "dropped": "1"})).await);
    apply(dev, "ci", json!({"mode": "bad", "added": "1"})).await;
    apply(dev, "alice", json!({"added": "1"})).await;
    apply(dev, "bob", json!({"dropped": "2"})).await;
    send_as(dev, "ci", "DELETE", &path, &json!({})).await;

    let output = run_with_difference(dev, &format!("revert --user ci --since {since} --apply")).await;
    assert_has(&output, &["data.added, data.dropped stays"]);
    let data = Value::from([("added", "1".into()), ("dropped", "3".into()), ("mode", "good".into())]);
    assert_eq!(apply(dev, "bob", json!({"dropped": "3"})).await["data"], data);
}

#[tokio::test]
async fn earlier_deletions_are_named_and_finished_work_is_not_repeated() {
    let dev = &mut start_dev().await;
    let pods = format!("{SHOP}/pods");
    dev.ok("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await;
    dev.until(&format!("{SHOP}/serviceaccounts/default"), |account| account.name() == "default").await;
    let pod = json!({"metadata": {"name": "once"}, "spec": {"containers": [{"name": "a", "image": "a"}]}});
    let running = revision_of(&dev.ok("POST", &pods, &pod).await);
    dev.ok("PATCH", &format!("{pods}/once/status"), &json!({"status": {"phase": "Succeeded"}})).await;
    delete(dev, &format!("{pods}/once")).await;
    delete(dev, SHOP).await;

    assert_has(
        &run(dev, "undelete ns/shop").await,
        &["missing Pod shop/once deleted by", "before it with --at"],
    );
    assert_has(
        &run(dev, &format!("undelete ns/shop --at {running}")).await,
        &["skip Pod shop/once it had finished"],
    );
}

#[tokio::test]
async fn several_objects_are_listed_and_undeleted() {
    let dev = &mut start_dev().await;
    for name in ["a", "b", "c"] {
        dev.ok("POST", CONFIG_MAPS, &config_map(name)).await;
        dev.ok("DELETE", &format!("{CONFIG_MAPS}/{name}"), "").await;
    }
    assert_has(&run(dev, "history cm --deleted").await, &["has 3 changes of cm since"]);

    let file = dev.server.kubeconfig().with_file_name("c.yaml");
    std::fs::write(&file, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c}\n").unwrap();
    assert_has(&run(dev, "undelete cm a b").await, &["would create 2 of 2"]);
    assert_has(
        &run(dev, &format!("undelete cm/a cm/b cm/c -f {} --apply", file.display())).await,
        &["Created 3 of 3"],
    );
}

#[tokio::test]
async fn writes_of_the_status_do_not_hide_an_edit() {
    let dev = &mut start_dev().await;
    dev.ok("POST", &format!("{APPS}/deployments"), &workload("web", "first")).await;
    for count in 1..=101 {
        dev.ok("PATCH", &format!("{APPS}/deployments/web/status"), &json!({"status": {"replicas": count}}))
            .await;
    }
    assert_has(&run(dev, "history deploy/web").await, &["deployments.apps/web created"]);
}

#[tokio::test]
async fn what_others_have_lost_with_a_new_object_is_named() {
    let dev = &mut start_dev_for_controller().await;
    let pods = "/api/v1/namespaces/default/pods";
    let pod = json!({"metadata": {"name": "old"}, "spec": {"containers": [{"name": "a", "image": "a"}]}});
    let since = revision_of(&dev.ok("POST", pods, &pod).await);

    let temporary = format!("{CONFIG_MAPS}/temporary");
    send_as(dev, "ci", "POST", CONFIG_MAPS, &config_map("temporary")).await;
    send_as(dev, "bob", "PATCH", &temporary, &json!({"data": {"of": "bob"}})).await;
    send_as(dev, "ci", "DELETE", &temporary, &json!({})).await;

    send_as(dev, "ci", "POST", &format!("{APPS}/replicasets"), &workload("new", "a")).await;
    let set = dev.ok("GET", &format!("{APPS}/replicasets/new"), "").await;
    let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "new", "uid": set.uid(), "controller": true});
    send_as_controller(
        dev,
        "PATCH",
        &format!("{pods}/old"),
        &json!({"metadata": {"ownerReferences": [owner]}}),
    )
    .await;
    send_as_controller(dev, "DELETE", &format!("{pods}/old"), &json!({})).await;

    let line = format!("revert --user ci --since {since} --apply");
    assert_has(
        &run_with_difference(dev, &line).await,
        &["default/temporary it came and went", "default/old a new workload adopted and deleted it"],
    );

    run(dev, "undelete cm/temporary pod/old --apply").await;
    run(dev, &line).await;
}

#[tokio::test]
async fn replica_set_gets_its_replicas_back_and_is_not_left_to_another_deployment() {
    let dev = &mut start_dev_for_controller().await;
    let deployments = format!("{APPS}/deployments");
    let set = format!("{APPS}/replicasets/web");
    let adopt = async |dev: &mut Dev, replicas: u32| {
        let uid = dev.ok("GET", &format!("{deployments}/web"), "").await.uid().to_owned();
        let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": uid, "controller": true});
        for patch in
            [json!({"metadata": {"ownerReferences": [owner]}}), json!({"spec": {"replicas": replicas}})]
        {
            send_as_controller(dev, "PATCH", &set, &patch).await;
        }
    };
    let before = dev.ok("POST", &format!("{APPS}/replicasets"), &workload("web", "good")).await;

    send_as(dev, "ci", "POST", &deployments, &workload("web", "bad")).await;
    adopt(dev, 0).await;
    send_as(dev, "ci", "DELETE", &format!("{deployments}/web"), &json!({})).await;
    until_gone(dev, &set).await;
    run(dev, &format!("revert --user ci --since {} --apply", revision_of(&before))).await;
    assert_eq!(dev.ok("GET", &set, "").await["spec"], before["spec"]);

    let mut twin = workload("web", "good");
    dev.ok("POST", &deployments, &twin).await;
    dev.ok("PATCH", &set, &json!({"metadata": {"labels": twin["spec"]["selector"]["matchLabels"]}})).await;
    adopt(dev, 1).await;
    twin["metadata"]["name"] = "twin".into();
    dev.ok("POST", &deployments, &twin).await;
    delete(dev, &format!("{deployments}/web")).await;
    until_gone(dev, &set).await;
    assert_has(
        &run(dev, "undelete deploy/web").await,
        &["create Deployment default/web create ReplicaSet default/web"],
    );
}

#[tokio::test]
async fn renamed_service_gets_its_node_port_back() {
    let dev = &mut start_dev().await;
    let services = "/api/v1/namespaces/default/services";
    let service = |name: &str| json!({"metadata": {"name": name}, "spec": {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}});
    let since = revision_of(&dev.ok("POST", services, &service("old")).await);
    delete(dev, &format!("{services}/old")).await;
    dev.ok("POST", services, &service("new")).await;

    run(dev, &format!("revert ns/default --since {since} --delete-created --apply")).await;
    let old = dev.ok("GET", &format!("{services}/old"), "").await;
    assert_eq!(old.items_at(&["spec", "ports"])[0]["nodePort"].as_int(), Some(30080));
}
