//! Server-side `kubectl apply`.

use super::cluster::Cluster;
use super::team::{self, OBJECTS, first, newer};
use futures_util::future::join_all;
use pintle_tests::{Kubectl, kubectl_here};

#[tokio::test]
async fn server_side_apply_is_idempotent_and_reports_conflicts() {
    kubectl_here!(kubectl, server);
    join_all(team::names().iter().map(|team| apply_both_versions(&kubectl, team))).await;
    server.stop().await;
}

async fn apply_both_versions(kubectl: &Kubectl<'_>, team: &str) {
    let apply = async |flags: &str, manifests: &str| {
        let result = kubectl.run_with(&format!("apply --server-side {flags} -f -"), manifests).await;
        assert_eq!(result.assert_success().matches(" serverside-applied").count(), OBJECTS);
        Cluster::of(kubectl, manifests).await
    };

    let text = first(team);
    let before = apply("", &text).await;
    before.assert_managers(&["kubectl*"]);
    before.assert_managed_fields_exist();

    apply("", &text).await.assert_unchanged_since(&before);
    apply("--dry-run=server", &newer(team)).await.assert_unchanged_since(&before);
    kubectl.run_with("diff --server-side -f -", &text).await.is("");

    // Another manager changes a label of the chart: applying the chart conflicts until it is forced.
    let label = "label --overwrite -f - theirs=kept helm.sh/chart=other --field-manager=others";
    kubectl.run_with(label, &text).await.assert_success();
    let rejected = kubectl.run_with("apply --server-side -f -", &newer(team)).await;
    rejected.assert_failure(
        r#"Apply failed with 1 conflict: conflict with "others" using v1: .metadata.labels.helm.sh/chart"#,
    );
    assert_eq!(rejected.ended.stderr.matches("Apply failed with 1 conflict: ").count(), OBJECTS);
    Cluster::of(kubectl, &text).await.assert_label("helm.sh/chart", "other");

    let text = newer(team);
    let newer = apply("--force-conflicts", &text).await;
    newer.assert_label("theirs", "kept");
    newer.assert_first_version_is_gone();
    newer.assert_managers(&["kubectl*", "others"]);
    newer.assert_managed_fields_exist();
    apply("", &text).await.assert_unchanged_since(&newer);

    // Two managers that apply the same values share the fields.
    let shared = apply("--field-manager=copy --force-conflicts", &text).await;
    shared.assert_managers(&["copy*", "kubectl*", "others"]);
    shared.assert_managed_fields_exist();
}
