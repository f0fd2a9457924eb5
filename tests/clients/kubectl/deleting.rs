//! Deleting: with and without finalizers, and by selector.

use super::{run, shop};

#[tokio::test]
async fn delete_removes_objects_and_reports_missing_ones() {
    shop!(kubectl, server);
    run!(kubectl, "delete deployment web -n shop").prints(&["deployment.apps \"web\" deleted"]);
    run!(kubectl, "get deployment web -n shop").assert_failure("deployments.apps \"web\" not found");
    run!(kubectl, "delete deployment web -n shop").assert_failure("deployments.apps \"web\" not found");
    run!(kubectl, "delete deployment web -n shop --ignore-not-found").is("");
    run!(kubectl, "delete configmaps -n shop --all").prints(&["configmap \"settings\" deleted"]);
    run!(kubectl, "delete service -n shop -l no=such").prints(&["No resources found"]);
    server.stop().await;
}

#[tokio::test]
async fn object_with_finalizer_is_deleted_when_the_finalizer_is_removed() {
    shop!(kubectl, server);
    let patch = "patch configmap settings -n shop --type=merge -p";
    let keep = r#"{"metadata":{"finalizers":["example.com/keep"]}}"#;
    let release = r#"{"metadata":{"finalizers":null}}"#;

    run!(kubectl, "{patch} {keep}").assert_success();
    run!(kubectl, "delete configmap settings -n shop --wait=false")
        .prints(&["configmap \"settings\" deleted"]);
    let timestamp =
        run!(kubectl, "get configmap settings -n shop -o jsonpath={{.metadata.deletionTimestamp}}");
    assert!(!timestamp.assert_success().is_empty(), "{timestamp:?}");

    let waiting = async { run!(kubectl, "wait --for=delete configmap/settings -n shop --timeout=60s") };
    let releasing = async { run!(kubectl, "{patch} {release}") };
    let (waited, released) = tokio::join!(waiting, releasing);
    released.assert_success();
    waited.assert_success();
    run!(kubectl, "get configmap settings -n shop").assert_failure("configmaps \"settings\" not found");
    server.stop().await;
}

/// A controller deletes the contents of a namespace, and none runs here.
#[tokio::test]
async fn deleted_namespace_is_terminating_until_its_controller_finalizes_it() {
    shop!(kubectl, server);
    run!(kubectl, "delete namespace shop --wait=false").prints(&["namespace \"shop\" deleted"]);
    run!(kubectl, "get namespace shop -o jsonpath={{.status.phase}}").is("Terminating");
    run!(kubectl, "create configmap late -n shop").assert_failure("because it is being terminated");
    run!(kubectl, "delete namespace default --wait=false")
        .assert_failure("this namespace may not be deleted");
    server.stop().await;
}
