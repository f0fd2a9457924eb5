//! Manual changes of applied objects: replace, edit, scale, rollout, prune and delete.

use super::cluster::Cluster;
use super::team::{OBJECTS, first, newer};
use pintle_tests::{Directory, Kubectl, kubectl_here};
use serde_json::json;

#[tokio::test]
async fn replace_and_edit_update_managed_fields() {
    kubectl_here!(kubectl, server);
    let text = first("shop");
    kubectl.run_with("apply --server-side -f -", &text).await.assert_success();

    // Unchanged objects: nothing is written.
    let before = Cluster::of(&kubectl, &text).await;
    let objects = kubectl.run_with("get -f - -o yaml", &text).await.assert_success().to_owned();
    let replaced = kubectl.run_with("replace -f -", &objects).await.assert_success().to_owned();
    assert_eq!(replaced.matches(" replaced\n").count(), OBJECTS);
    Cluster::of(&kubectl, &text).await.assert_unchanged_since(&before);

    // Changed objects: kubectl replace manages the fields that it changed.
    let objects = objects.replace("1.0.0", "1.1.0");
    kubectl.run_with("replace -f -", &objects).await.assert_success();
    let after = Cluster::of(&kubectl, &text).await;
    after.assert_managers(&["kubectl*", "kubectl-replace"]);
    after.assert_managed_fields_exist();

    let directory = Directory::new();
    let script =
        directory.write("edit.sh", "sed -i 's/web:1.1.0/web:1.2.0/; s/replicas: 3/replicas: 5/' \"$1\"\n");
    let editor = Kubectl::of(&server).with("KUBE_EDITOR", &format!("sh {}", script.display()));
    let edited = editor.run("edit deployment/web statefulset/database -n shop").await;
    edited.prints(&["deployment.apps/web edited\n", "statefulset.apps/database edited\n"]);

    let images = "get deployment web -n shop -o jsonpath={.spec.template.spec.containers[*].image}";
    kubectl.run(images).await.is("registry.example/web:1.2.0 registry.example/exporter:2.3");
    Cluster::of(&kubectl, &text).await.assert_managed_fields_exist();
    server.stop().await;
}

#[tokio::test]
async fn apply_conflicts_with_scale_and_rollouts_work() {
    kubectl_here!(kubectl, server);
    let text = first("shop");
    kubectl.run_with("apply --server-side -f -", &text).await.assert_success();

    let scaled = kubectl.run("scale statefulset/database -n shop --replicas=5").await;
    scaled.is("statefulset.apps/database scaled\n");
    kubectl.run("scale rc/legacy -n shop --current-replicas=1 --replicas=2").await.assert_success();

    // kubectl scale manages the replicas: an apply of the chart, which contains 3, must be forced.
    let rejected = kubectl.run_with("apply --server-side -f -", &text).await;
    rejected
        .assert_failure(r#"conflict with "kubectl" with subresource "scale" using apps/v1: .spec.replicas"#);
    kubectl.run_with("apply --server-side --force-conflicts -f -", &text).await.assert_success();
    kubectl.run("get statefulset database -n shop -o jsonpath={.spec.replicas}").await.is("3");

    for kind in ["deployment/web", "daemonset/agent", "statefulset/database"] {
        kubectl.run(&format!("rollout restart {kind} -n shop")).await.assert_success();
    }
    kubectl.run("rollout pause deployment/web -n shop").await.is("deployment.apps/web paused\n");
    kubectl.run("rollout resume deployment/web -n shop").await.is("deployment.apps/web resumed\n");
    kubectl.run("set env deployment/web -n shop -c web GOMAXPROCS=4").await.assert_success();
    Cluster::of(&kubectl, &text).await.assert_managed_fields_exist();

    rollout_history_lists_revisions(&kubectl).await;
    server.stop().await;
}

/// Creates the ReplicaSets that a controller would create, and checks the rollout history.
async fn rollout_history_lists_revisions(kubectl: &Kubectl<'_>) {
    let uid = kubectl
        .run("get deployment web -n shop -o jsonpath={.metadata.uid}")
        .await
        .assert_success()
        .to_owned();
    for revision in [1, 2] {
        let labels = json!({
            "app.kubernetes.io/name": "web", "app.kubernetes.io/instance": "shop",
            "pod-template-hash": format!("h{revision}"),
        });
        let annotations = json!({
            "deployment.kubernetes.io/revision": revision.to_string(),
            "kubernetes.io/change-cause": format!("change-{revision}"),
        });
        let owner = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": uid,
            "controller": true, "blockOwnerDeletion": true,
        });
        let pod_spec = json!({"containers": [{"name": "web", "image": format!("web:{revision}")}]});
        let template = json!({"metadata": {"labels": labels}, "spec": pod_spec});
        let replica_set = json!({
            "apiVersion": "apps/v1", "kind": "ReplicaSet",
            "metadata": {
                "name": format!("web-{revision}"), "namespace": "shop",
                "labels": labels, "annotations": annotations, "ownerReferences": [owner],
            },
            "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": template},
        });
        kubectl.run_with("apply --server-side -f -", &replica_set.to_string()).await.assert_success();
    }

    let history = kubectl.run("rollout history deployment/web -n shop").await;
    history.prints(&["REVISION  CHANGE-CAUSE\n", "1         change-1\n", "2         change-2\n"]);
    kubectl.run("rollout history deployment/web -n shop --revision=2").await.prints(&["Image:\tweb:2\n"]);

    let undone = kubectl.run("rollout undo deployment/web -n shop --to-revision=1").await;
    undone.is("deployment.apps/web rolled back\n");
    let image = "get deployment web -n shop -o jsonpath={.spec.template.spec.containers[*].image}";
    kubectl.run(image).await.is("web:1");
}

#[tokio::test]
async fn prune_deletes_dropped_objects_and_delete_the_others() {
    kubectl_here!(kubectl, server);
    let text = newer("shop");
    kubectl.run_with("apply -f -", &text).await.assert_success();

    // kubectl prunes only in the namespaces of the applied objects.
    let stays = |object: &&str| {
        !object.contains("k8s-app: agent")
            || ["kind: ClusterRole", "kind: ServiceAccount"].iter().any(|kind| object.contains(kind))
    };
    let (kept, gone): (Vec<&str>, Vec<&str>) = text.split("---\n").partition(stays);
    let prune = "apply --prune -l helm.sh/chart=agent-1.1.0 -f -";
    let result = kubectl.run_with(prune, &kept.join("---\n")).await;
    for line in ["configmap/agent pruned\n", "service/agent pruned\n", "daemonset.apps/agent pruned\n"] {
        assert!(result.ended.stdout.contains(line), "{result:?}");
    }
    kubectl.run("get daemonset agent -n shop").await.assert_failure("\"agent\" not found");

    let deleted = kubectl
        .run_with("delete --wait=false --ignore-not-found -f -", &text)
        .await
        .assert_success()
        .to_owned();
    // By default, --prune ignores some kinds, so that a few dropped objects still exist.
    assert!(deleted.matches(" deleted").count() >= OBJECTS - gone.len(), "{deleted}");
    kubectl.run("get deployments,statefulsets,configmaps,secrets -n shop -o name").await.is("");
    server.stop().await;
}
