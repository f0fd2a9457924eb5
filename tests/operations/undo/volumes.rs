//! The data behind the objects: volumes are retained, a claim gets only its own disk, and a workload waits for its claims.

use super::plans::{config_map, revision_of, start_dev};
use super::states::{NAMESPACES, narrow_user};
use super::*;

const CLAIMS: &str = "/api/v1/namespaces/default/persistentvolumeclaims";
const SET: &str = "/apis/apps/v1/namespaces/default/statefulsets/db";

/// Creates the StatefulSet `db` with this policy, and for each replica a claim `data-db-N` on the volume `disk-N`.
async fn create_database(dev: &mut Dev, replicas: usize, claim_policy: Json, reclaim_policy: &str) -> String {
    let request = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    for ordinal in 0..replicas {
        let mut claim = json!({"metadata": {"name": format!("data-db-{ordinal}")}, "spec": request});
        claim["spec"]["volumeName"] = format!("disk-{ordinal}").into();
        let claim = dev.ok("POST", CLAIMS, &claim).await;

        let mut disk = volume(&format!("disk-{ordinal}"), reclaim_policy);
        disk["spec"]["csi"]["volumeHandle"] = ordinal.to_string().into();
        disk["spec"]["claimRef"] = json!({"namespace": "default", "name": claim.name(), "uid": claim.uid()});
        dev.ok("POST", VOLUMES, &disk).await;
    }

    let labels = json!({"app": "db"});
    let spec = json!({
        "replicas": replicas, "selector": {"matchLabels": labels}, "persistentVolumeClaimRetentionPolicy": claim_policy,
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": request}],
    });
    revision_of(
        &dev.ok("POST", &format!("{APPS}/statefulsets"), &json!({"metadata": {"name": "db"}, "spec": spec}))
            .await,
    )
}

/// Leaves a claim Terminating, as a Pod would.
async fn begin_to_delete(dev: &mut Dev, path: &str) {
    dev.ok("PATCH", path, &json!({"metadata": {"finalizers": ["example.com/in-use"]}})).await;
    dev.ok("DELETE", path, "").await;
}

async fn delete_unprotected(dev: &mut Dev, path: &str) {
    dev.ok("PATCH", path, &json!({"metadata": {"finalizers": null}})).await;
    delete(dev, path).await;
}

async fn policies(dev: &mut Dev) -> Vec<String> {
    let volumes = dev.ok("GET", VOLUMES, "").await;
    let policy = |volume: &Value| volume.text_at(&["spec", "persistentVolumeReclaimPolicy"]).to_owned();
    volumes.items_at(&["items"]).iter().map(policy).collect()
}

#[tokio::test]
async fn volumes_are_retained_before_any_write_and_reset_only_if_their_claims_stay() {
    let dev = &mut start_dev().await;
    create_database(dev, 4, json!({"whenScaled": "Delete"}), "Delete").await;
    let since = revision_of(&dev.ok("PATCH", SET, &json!({"spec": {"replicas": 3}})).await);
    send_as(dev, "ci", "PATCH", SET, &json!({"spec": {"replicas": 4}})).await;

    let line = format!("revert --user ci --since {since}");
    assert_has(&run(dev, &line).await, &["retain PersistentVolume disk-0", "retain PersistentVolume disk-3"]);
    assert_eq!(policies(dev).await, ["Delete"; 4]);

    let reset = "revert --retained-volumes disk-0,disk-1,disk-2,disk-3 --apply";
    let output = run(dev, &format!("{line} --apply")).await.replace('\'', "");
    assert_has(&output, &["updated StatefulSet default/db", reset]);
    assert_eq!(policies(dev).await, ["Retain"; 4]);

    // The last claim is about to be scaled away.
    begin_to_delete(dev, &format!("{CLAIMS}/data-db-1")).await;
    delete_unprotected(dev, &format!("{CLAIMS}/data-db-2")).await;
    assert_has(&run(dev, reset).await, &["Set back 1 of 4 volumes"]);
    assert_eq!(policies(dev).await, ["Delete", "Retain", "Retain", "Retain"]);
}

#[tokio::test]
async fn user_who_cannot_retain_is_refused_only_the_writes_of_workloads() {
    let dev = &mut start_dev().await;
    let team = narrow_user(dev).await;
    let rule = json!({"verbs": ["*"], "apiGroups": ["", "apps"], "resources": ["configmaps", "secrets", "persistentvolumeclaims", "statefulsets"]});
    dev.ok("PATCH", &format!("{RBAC}/clusterroles/data"), &json!({"rules": [rule]})).await;
    dev.ok("POST", CONFIG_MAPS, &config_map("settings")).await;
    let since = create_database(dev, 1, json!({"whenDeleted": "Delete"}), "Delete").await;
    send_as(dev, "ci", "PATCH", SET, &json!({"spec": {"minReadySeconds": 9}})).await;
    delete(dev, &format!("{CONFIG_MAPS}/settings")).await;

    run_as(dev, team, "undelete cm/settings --apply").await.assert_success();
    let line = format!("revert sts/db --since {since} --apply");
    run_as(dev, team, &line).await.assert_failure("a volume can't be retained");
    assert_eq!(dev.ok("GET", SET, "").await["spec"]["minReadySeconds"].as_int(), Some(9));

    run_as(dev, team, &format!("{line} --skip 'PersistentVolume disk-0'")).await.assert_success();
    assert!(dev.ok("GET", SET, "").await["spec"]["minReadySeconds"].is_null());
}

#[tokio::test]
async fn undeleted_workload_brings_its_claim_and_waits_for_its_disk() {
    let dev = &mut start_dev().await;
    create_database(dev, 2, json!({}), "Retain").await;
    let claims = [0, 1].map(|ordinal| format!("{CLAIMS}/data-db-{ordinal}"));
    begin_to_delete(dev, &claims[0]).await;
    delete(dev, SET).await;
    dev.ok("PATCH", &claims[0], &json!({"metadata": {"finalizers": null}})).await;
    delete_unprotected(dev, &claims[1]).await;
    delete_unprotected(dev, &format!("{VOLUMES}/disk-1")).await;
    let mut of_another_team = volume("disk-1", "Retain");
    of_another_team["spec"]["claimRef"] = Json::Null;
    dev.ok("POST", VOLUMES, &of_another_team).await;

    let line = "undelete sts/db --rebind-volumes --apply";
    for _ in 0..2 {
        assert_has(&run_with_difference(dev, line).await, &["it waits, because its claim data-db-1"]);
        assert_eq!(dev.status("GET", SET, "").await, 404);
    }
    let back = dev.ok("GET", &claims[0], "").await;
    assert_eq!(
        dev.ok("GET", &format!("{VOLUMES}/disk-0"), "").await.text_at(&["spec", "claimRef", "uid"]),
        back.uid()
    );
    assert_eq!(
        dev.status("GET", &claims[1], "").await,
        404,
        "the controller would bind it to the free volume"
    );

    assert_has(
        &run_with_difference(dev, &format!("{line} --keep-going")).await,
        &["it may start without its data"],
    );
    assert!(dev.ok("GET", &claims[1], "").await["spec"]["volumeName"].is_null());
    dev.ok("GET", SET, "").await;
}

#[tokio::test]
async fn reverted_workload_waits_for_a_claim_that_somebody_else_has_deleted() {
    let dev = &mut start_dev().await;
    let since = create_database(dev, 2, json!({}), "Retain").await;
    send_as(dev, "ci", "PATCH", SET, &json!({"spec": {"replicas": 1}})).await;
    delete_unprotected(dev, &format!("{CLAIMS}/data-db-1")).await;

    let line = format!("revert --user ci --since {since} --apply");
    let output = run_with_difference(dev, &line).await;
    let advised = output
        .split('`')
        .nth(1)
        .unwrap()
        .strip_prefix("pintle ")
        .unwrap()
        .split(" --kubeconfig")
        .next()
        .unwrap();
    assert!(advised.starts_with("undelete pvc/data-db-1 -n default --at revision="), "{output}");
    assert_eq!(dev.ok("GET", SET, "").await["spec"]["replicas"].as_int(), Some(1));

    run(dev, advised).await;
    run(dev, &line).await;
    assert_eq!(dev.ok("GET", SET, "").await["spec"]["replicas"].as_int(), Some(2));
}

#[tokio::test]
async fn saved_plan_waits_for_a_claim_that_was_deleted_since() {
    let dev = &mut start_dev().await;
    create_database(dev, 1, json!({}), "Retain").await;
    delete(dev, SET).await;
    let directory = Directory::new();
    let plan = directory.path().join("plan.json").display().to_string();
    run(dev, &format!("undelete sts/db --save-plan {plan}")).await;

    delete_unprotected(dev, &format!("{CLAIMS}/data-db-0")).await;
    assert_has(
        &run_with_difference(dev, &format!("undelete --plan {plan} --apply")).await,
        &["its claim data-db-0 was deleted"],
    );
    assert_eq!(dev.status("GET", SET, "").await, 404);
}

#[tokio::test]
async fn claim_waits_for_the_undelete_of_its_retained_volume() {
    let dev = &mut start_dev().await;
    create_database(dev, 1, json!({}), "Retain").await;
    delete_unprotected(dev, &format!("{CLAIMS}/data-db-0")).await;
    delete_unprotected(dev, &format!("{VOLUMES}/disk-0")).await;

    let line = "undelete pvc/data-db-0 --rebind-volumes --apply";
    assert_has(&run_with_difference(dev, line).await, &["`pintle undelete pv/disk-0 "]);
    run(dev, "undelete pv/disk-0 --apply").await;
    assert_has(&run(dev, line).await, &["with its retained volume disk-0"]);
}

#[tokio::test]
async fn claim_gets_no_volume_by_its_name_alone() {
    let dev = &mut start_dev().await;
    let claims = format!("{NAMESPACES}/default/persistentvolumeclaims");
    let path = format!("{claims}/data");
    let size = json!({"storage": "1Gi"});
    let mut claim = json!({"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}}});
    let without_volume = claim.clone();
    claim["spec"]["volumeName"] = "disk".into();
    dev.ok("POST", &claims, &claim).await;
    dev.ok("PATCH", &path, &json!({"metadata": {"finalizers": null}})).await;
    delete(dev, &path).await;
    let spec =
        json!({"accessModes": ["ReadWriteOnce"], "capacity": size, "hostPath": {"path": "/of-another-team"}});
    dev.ok("POST", VOLUMES, &json!({"metadata": {"name": "disk"}, "spec": spec})).await;

    assert_has(
        &run_with_difference(dev, "undelete pvc/data --apply").await,
        &["a free volume has the name disk"],
    );
    assert_eq!(dev.status("GET", &path, "").await, 404);

    dev.ok("POST", &claims, &without_volume).await;
    assert_has(
        &run_with_difference(dev, "undelete pvc/data --overwrite --apply").await,
        &["without its data"],
    );
    assert!(dev.ok("GET", &path, "").await["spec"]["volumeName"].is_null());
}

fn volume(name: &str, policy: &str) -> Json {
    json!({"metadata": {"name": name}, "spec": {
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "persistentVolumeReclaimPolicy": policy,
        "csi": {"driver": "example.com", "volumeHandle": "one"},
        "claimRef": {"namespace": "default", "name": "data", "uid": "former"},
    }})
}

#[tokio::test]
async fn existing_volume_is_only_ever_made_safer() {
    let dev = &mut start_dev().await;
    let path = format!("{VOLUMES}/disk");
    let policy = |policy: &str| json!({"spec": {"persistentVolumeReclaimPolicy": policy}});
    let other_claim = json!({"spec": {"claimRef": {"name": "theirs", "uid": "other"}}});
    let created = revision_of(&dev.ok("POST", VOLUMES, &volume("disk", "Delete")).await);

    let mut since = created.clone();
    for edit in [policy("Retain"), other_claim] {
        send_as(dev, "ci", "PATCH", &path, &edit).await;
        let edited = dev.ok("GET", &path, "").await;
        for command in
            [format!("revert --user ci --since {since}"), format!("undelete pv/disk --at {created}")]
        {
            for flags in ["--apply", "--overwrite --apply"] {
                let output = run_with_difference(dev, &format!("{command} {flags}")).await;
                assert!(
                    output.contains("a volume is never set back") && !output.contains("sets it back"),
                    "{output}"
                );
                assert_eq!(dev.ok("GET", &path, "").await, edited, "{command} {flags}");
            }
        }
        since = revision_of(&edited);
    }

    send_as(dev, "ci", "PATCH", &path, &policy("Delete")).await;
    run(dev, &format!("revert --user ci --since {since} --apply")).await;
    assert_eq!(dev.ok("GET", &path, "").await.text_at(&["spec", "persistentVolumeReclaimPolicy"]), "Retain");
}

#[tokio::test]
async fn volume_or_disk_of_somebody_else_is_named() {
    let dev = &mut start_dev().await;
    let claims = format!("{NAMESPACES}/default/persistentvolumeclaims");
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "reserved"});
    dev.ok("POST", &claims, &json!({"metadata": {"name": "data"}, "spec": spec})).await;
    dev.ok("POST", VOLUMES, &volume("disk", "Retain")).await;
    for path in [format!("{claims}/data"), format!("{VOLUMES}/disk")] {
        dev.ok("PATCH", &path, &json!({"metadata": {"finalizers": null}})).await;
        delete(dev, &path).await;
    }
    let mut reserved = volume("reserved", "Retain");
    reserved["spec"]["claimRef"] = json!({"namespace": "default", "name": "theirs"});
    dev.ok("POST", VOLUMES, &reserved).await;

    assert_has(&run(dev, "undelete pv/disk").await, &["the volume reserved has the same disk"]);
    let output = run_with_difference(dev, "undelete pvc/data --rebind-volumes --apply").await;
    assert_has(&output, &["without its data"]);
}
