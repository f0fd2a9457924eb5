//! Client-side apply: again, with changes, and with keys removed.

use super::{SHOP, kubectl_here, run};

fn config_map(data: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings}}\ndata: {data}\n")
}

#[tokio::test]
async fn apply_changes_only_modified_keys() {
    kubectl_here!(kubectl, server);
    let apply = async |text: &str| kubectl.run_with("apply -f -", text).await;

    apply(&config_map("{a: one, b: two}")).await.is("configmap/settings created\n");
    apply(&config_map("{a: one, b: two}")).await.is("configmap/settings unchanged\n");
    apply(&config_map("{a: one, b: three}")).await.is("configmap/settings configured\n");

    // A key of another client stays; a key that is no longer applied is removed.
    let patch = r#"{"data":{"theirs":"kept"}}"#;
    run!(kubectl, "patch configmap settings --type=merge -p {patch}").assert_success();
    apply(&config_map("{b: three}")).await.is("configmap/settings configured\n");
    kubectl.run("get configmap settings -o jsonpath={.data}").await.is(r#"{"b":"three","theirs":"kept"}"#);
    server.stop().await;
}

#[tokio::test]
async fn second_apply_of_several_objects_changes_nothing() {
    kubectl_here!(kubectl, server);
    // A Secret with stringData always differs from the stored one.
    let (rest, _) = SHOP.rsplit_once("---").unwrap();
    let apply = async |text: &str| kubectl.run_with("apply -f -", text).await;

    apply(rest).await.is(
        "namespace/shop created\ndeployment.apps/web created\nservice/web created\nconfigmap/settings created\n",
    );
    apply(rest).await.is("namespace/shop unchanged\ndeployment.apps/web unchanged\nservice/web unchanged\n\
         configmap/settings unchanged\n");

    let newer = rest.replace("server:1", "server:2").replace("replicas: 2\n", "");
    let newer = newer.replace("spec:\n    selector", "spec:\n  selector");
    apply(&newer).await.prints(&["deployment.apps/web configured\n", "service/web unchanged\n"]);
    // A field that is no longer applied returns to its default.
    run!(kubectl, "get deployment web -n shop -o jsonpath={{.spec.replicas}}").is("1");
    server.stop().await;
}

#[tokio::test]
async fn diff_prints_changes_and_applies_nothing() {
    kubectl_here!(kubectl, server);
    kubectl.run_with("apply -f -", &config_map("{a: one}")).await.assert_success();
    kubectl.run_with("diff -f -", &config_map("{a: one}")).await.is("");

    let differs = kubectl.run_with("diff -f -", &config_map("{a: two}")).await;
    assert_eq!(differs.ended.code, Some(1), "{differs:?}");
    assert!(differs.ended.stdout.contains("-  a: one\n+  a: two\n"), "{differs:?}");
    run!(kubectl, "get configmap settings -o jsonpath={{.data.a}}").is("one");
    server.stop().await;
}
