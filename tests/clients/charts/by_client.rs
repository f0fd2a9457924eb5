//! Client-side `kubectl apply`, and the migration to server-side apply.

use super::cluster::Cluster;
use super::team::{self, OBJECTS, first, newer};
use futures_util::future::join_all;
use pintle_tests::{Kubectl, kubectl_here};

/// Objects that kubectl patches with every apply, because of atomic fields, values that Go omits, and
/// quantities in another notation. The server writes nothing for these patches.
const ALWAYS_PATCHED: [&str; 7] = [
    "poddisruptionbudget.policy/web",
    "networkpolicy.networking.k8s.io/web",
    "statefulset.apps/database",
    "poddisruptionbudget.policy/database",
    "priorityclass.scheduling.k8s.io/TEAM-agent",
    "pod/toolbox",
    "validatingwebhookconfiguration.admissionregistration.k8s.io/TEAM-policy",
];

#[tokio::test]
async fn client_side_apply_is_idempotent_and_keeps_fields_of_others() {
    kubectl_here!(kubectl, server);
    join_all(team::names().iter().map(|team| apply_both_versions(&kubectl, team))).await;
    server.stop().await;
}

async fn apply_both_versions(kubectl: &Kubectl<'_>, team: &str) {
    let apply =
        async |manifests: &str| kubectl.run_with("apply -f -", manifests).await.assert_success().to_owned();

    let text = first(team);
    assert_eq!(apply(&text).await.matches(" created\n").count(), OBJECTS);
    let before = Cluster::of(kubectl, &text).await;
    before.assert_managers(&["kubectl-client-side-apply"]);
    before.assert_managed_fields_exist();

    let again = apply(&text).await;
    let patched: Vec<&str> = again.lines().filter_map(|line| line.strip_suffix(" configured")).collect();
    assert_eq!(patched, ALWAYS_PATCHED.map(|name| name.replace("TEAM", team)));
    assert_eq!(again.matches(" unchanged\n").count() + patched.len(), OBJECTS);
    Cluster::of(kubectl, &text).await.assert_unchanged_since(&before);
    kubectl.run_with("diff -f -", &text).await.is("");

    // Another manager adds a label. A newer version keeps it, and removes the fields that it no longer
    // contains.
    kubectl.run_with("label -f - theirs=kept --field-manager=others", &text).await.assert_success();
    let text = newer(team);
    let differs = kubectl.run_with("diff -f -", &text).await;
    assert_eq!(differs.ended.code, Some(1), "{differs:?}");
    assert!(differs.ended.stdout.contains("-  only-in-1.0.0: removed later\n"), "{differs:?}");

    assert_eq!(apply(&text).await.matches(" configured\n").count(), OBJECTS);
    let newer = Cluster::of(kubectl, &text).await;
    newer.assert_label("theirs", "kept");
    newer.assert_first_version_is_gone();
    newer.assert_managers(&["kubectl-client-side-apply", "others"]);
    newer.assert_managed_fields_exist();
    kubectl.run_with("diff -f -", &text).await.is("");

    migrate_to_server_side_apply(kubectl, team).await;
}

/// Conflicts when server-side apply takes over: stored values differ from the applied ones, by defaults in
/// atomic fields and by the notation of quantities. By the rules of structured-merge-diff, kube-apiserver
/// reports the same ones.
const CONFLICTS: [&str; 10] = [
    r#".spec.template.spec.containers[name="web"].env[name="POD_NAME"].valueFrom.fieldRef"#,
    ".spec.egress",
    ".spec.ingress",
    ".spec.volumeClaimTemplates",
    r#".spec.template.spec.containers[name="postgres"].resources.limits.cpu"#,
    r#".spec.template.spec.containers[name="postgres"].resources.limits.memory"#,
    r#".spec.template.spec.containers[name="agent"].env[name="NODE_NAME"].valueFrom.fieldRef"#,
    r#".spec.containers[name="toolbox"].resources.requests.cpu"#,
    r#".spec.containers[name="toolbox"].resources.requests.memory"#,
    r#".webhooks[name="validate.TEAM.example.com"].rules"#,
];

/// Server-side apply takes over the fields of client-side apply, and from then on removes those that are no
/// longer applied.
async fn migrate_to_server_side_apply(kubectl: &Kubectl<'_>, team: &str) {
    let rejected = kubectl.run_with("apply --server-side -f -", &newer(team)).await;
    let conflicts = rejected.ended.stderr.lines().filter_map(conflict);
    assert_eq!(conflicts.collect::<Vec<_>>(), CONFLICTS.map(|path| path.replace("TEAM", team)));

    let apply = async |manifests: &str| {
        let result = kubectl.run_with("apply --server-side --force-conflicts -f -", manifests).await;
        assert_eq!(result.assert_success().matches(" serverside-applied\n").count(), OBJECTS);
        Cluster::of(kubectl, manifests).await
    };

    let once = apply(&newer(team)).await;
    once.assert_managers(&["kubectl*", "kubectl-last-applied*", "others"]);
    once.assert_managed_fields_exist();
    apply(&newer(team)).await.assert_unchanged_since(&once);

    let back = apply(&team::first(team)).await;
    back.assert_label("theirs", "kept");
    let forth = apply(&newer(team)).await;
    forth.assert_first_version_is_gone();
    forth.assert_label("theirs", "kept");
    forth.assert_managed_fields_exist();
}

/// Path of the conflicting field in a line that kubectl printed.
fn conflict(line: &str) -> Option<String> {
    let path = match line.strip_prefix("Apply failed with 1 conflict: ") {
        Some(conflict) => conflict.rsplit_once(": ")?.1,
        None => line.strip_prefix("- ")?,
    };
    Some(path.to_owned())
}
