//! Changing objects: edit, label, annotate, patch, replace and scale.

use super::{run, shop};
use pintle_tests::{Directory, Kubectl};

const COLOUR: &str = "get configmap settings -n shop -o jsonpath={.data.colour}";

#[tokio::test]
async fn edit_updates_an_object() {
    shop!(kubectl, server);
    let directory = Directory::new();
    let script = directory.write("edit.sh", "sed -i 's/colour: red/colour: blue/' \"$1\"\n");
    let kubectl = Kubectl::of(&server).with("KUBE_EDITOR", &format!("sh {}", script.display()));
    run!(kubectl, "edit configmap settings -n shop").is("configmap/settings edited\n");
    run!(kubectl, "{COLOUR}").is("blue");
    server.stop().await;
}

#[tokio::test]
async fn label_and_annotate_update_metadata() {
    shop!(kubectl, server);
    let labels = "get deployment web -n shop -o jsonpath={.metadata.labels}";

    run!(kubectl, "label deployment web -n shop tier=front").is("deployment.apps/web labeled\n");
    run!(kubectl, "{labels}").is(r#"{"app":"web","tier":"front"}"#);

    run!(kubectl, "label deployment web -n shop tier=back").assert_failure("already has a value (front)");
    run!(kubectl, "label deployment web -n shop tier=back --overwrite").assert_success();
    run!(kubectl, "label deployment web -n shop tier-").is("deployment.apps/web unlabeled\n");
    run!(kubectl, "{labels}").is(r#"{"app":"web"}"#);

    run!(kubectl, "annotate configmap settings -n shop example.com/a=b").is("configmap/settings annotated\n");
    run!(kubectl, "label deployment web -n shop a=b!").assert_failure("a valid label must be");
    server.stop().await;
}

#[tokio::test]
async fn patch_supports_merge_json_and_strategic_merge() {
    shop!(kubectl, server);
    let patch = "patch configmap settings -n shop";
    let blue = r#"{"data":{"colour":"blue"}}"#;

    run!(kubectl, "{patch} --type=merge -p {blue}").is("configmap/settings patched\n");
    run!(kubectl, "{COLOUR}").is("blue");
    run!(kubectl, "{patch} --type=merge -p {blue}").is("configmap/settings patched (no change)\n");

    let replace = r#"[{"op":"replace","path":"/data/colour","value":"green"}]"#;
    run!(kubectl, "{patch} --type=json -p {replace}").is("configmap/settings patched\n");
    run!(kubectl, "{COLOUR}").is("green");

    let container = r#"{"spec":{"template":{"spec":{"containers":[{"name":"side","image":"side:1"}]}}}}"#;
    run!(kubectl, "patch deployment web -n shop -p {container}").is("deployment.apps/web patched\n");
    let images = "get deployment web -n shop -o jsonpath={.spec.template.spec.containers[*].image}";
    run!(kubectl, "{images}").is("side:1 server:1");

    run!(kubectl, "set image deployment/web -n shop server=server:2")
        .is("deployment.apps/web image updated\n");
    run!(kubectl, "{images}").is("side:1 server:2");
    server.stop().await;
}

#[tokio::test]
async fn replace_updates_only_existing_objects() {
    shop!(kubectl, server);
    let config_map =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings, namespace: shop}\ndata: {only: this}\n";
    kubectl.run_with("replace -f -", config_map).await.is("configmap/settings replaced\n");
    run!(kubectl, "get configmap settings -n shop -o jsonpath={{.data}}").is(r#"{"only":"this"}"#);

    let missing = config_map.replace("settings", "missing");
    kubectl.run_with("replace -f -", &missing).await.assert_failure("configmaps \"missing\" not found");
    server.stop().await;
}

#[tokio::test]
async fn scale_updates_replicas() {
    shop!(kubectl, server);
    run!(kubectl, "scale deployment web -n shop --replicas=5").is("deployment.apps/web scaled\n");
    run!(kubectl, "get deployment web -n shop -o jsonpath={{.spec.replicas}}").is("5");
    run!(kubectl, "scale deployment web -n shop --current-replicas=4 --replicas=1")
        .assert_failure("Expected replicas to be 4, was 5");
    run!(kubectl, "get deployment web -n shop --subresource=scale -o jsonpath={{.spec.replicas}}").is("5");
    server.stop().await;
}

#[tokio::test]
async fn replace_with_stale_resource_version_conflicts() {
    shop!(kubectl, server);
    let stale = run!(kubectl, "get configmap settings -n shop -o yaml").assert_success().to_owned();
    run!(kubectl, "annotate configmap settings -n shop a=b").assert_success();
    let result = kubectl.run_with("replace -f -", &stale).await;
    result.assert_failure(
        "the object has been modified; please apply your changes to the latest version and try again",
    );
    server.stop().await;
}
