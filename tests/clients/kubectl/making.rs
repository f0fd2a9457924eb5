//! Creating objects, and printing them in every format.

use super::{SHOP, kubectl_here, run, shop};

#[tokio::test]
async fn create_accepts_several_documents() {
    kubectl_here!(kubectl, server);
    kubectl.run_with("create -f -", SHOP).await.is(
        "namespace/shop created\ndeployment.apps/web created\nservice/web created\nconfigmap/settings created\n\
         secret/key created\n",
    );
    kubectl.run_with("create -f -", SHOP).await.assert_failure("configmaps \"settings\" already exists");

    run!(kubectl, "create namespace other").is("namespace/other created\n");
    run!(kubectl, "create configmap c -n other --from-literal=a=b").is("configmap/c created\n");
    run!(kubectl, "create secret generic s -n other --from-literal=a=b").is("secret/s created\n");
    run!(kubectl, "create deployment d -n other --image=i:1").is("deployment.apps/d created\n");
    run!(kubectl, "expose deployment d -n other --port=80").is("service/d exposed\n");
    run!(kubectl, "run p -n other --image=i:1").is("pod/p created\n");
    run!(kubectl, "create configmap lost -n nowhere").assert_failure("namespaces \"nowhere\" not found");
    server.stop().await;
}

#[tokio::test]
async fn get_prints_the_columns_of_each_kind() {
    shop!(kubectl, server);
    let table = async |line: &str| {
        let output = kubectl.run(line).await;
        output.assert_success().split_whitespace().collect::<Vec<_>>().join(" ")
    };

    let wide = table("get deployment web -n shop -o wide").await;
    let start = "NAME READY UP-TO-DATE AVAILABLE AGE CONTAINERS IMAGES SELECTOR web 0/2 0 0 ";
    assert!(wide.starts_with(start) && wide.ends_with(" server server:1 app=web"), "{wide}");

    assert!(table("get configmap settings -n shop --no-headers").await.starts_with("settings 2 "));
    assert!(table("get secret key -n shop --no-headers").await.starts_with("key Opaque 1 "));
    assert!(table("get configmaps -A").await.starts_with("NAMESPACE NAME DATA AGE "));

    run!(kubectl, "get all -n shop").prints(&["service/web", "deployment.apps/web"]);
    run!(kubectl, "get deployments,services -n shop -o name").is("deployment.apps/web\nservice/web\n");
    assert!(table("get deployment -n shop --show-labels --no-headers -l app=web").await.ends_with("app=web"));
    let service = table("get service web -n shop --no-headers").await;
    assert!(service.starts_with("web ClusterIP 10.0."), "{service}");

    let nothing = run!(kubectl, "get pods -n nowhere").ended.stderr;
    assert!(nothing.contains("No resources found in nowhere namespace."), "{nothing}");
    server.stop().await;
}

#[tokio::test]
async fn create_of_invalid_object_prints_the_reason() {
    shop!(kubectl, server);
    let deployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: bad, namespace: shop}\nspec:\n  \
                      selector: {matchLabels: {a: b}}\n  template:\n    metadata: {labels: {a: c}}\n    \
                      spec: {containers: [{name: c, image: i}]}\n";
    let result = kubectl.run_with("create -f -", deployment).await;
    result.assert_failure("The Deployment \"bad\" is invalid: spec.template.metadata.labels");
    result.assert_failure("`selector` does not match template `labels`");
    run!(kubectl, "get deployment bad -n shop").assert_failure("not found");
    server.stop().await;
}

#[tokio::test]
async fn get_supports_every_output_format() {
    shop!(kubectl, server);
    run!(kubectl, "get configmap settings -n shop -o yaml").prints(&[
        "apiVersion: v1\ndata:\n  colour: red\n  size: big\nkind: ConfigMap\n",
        "  name: settings\n",
    ]);
    run!(kubectl, "get configmap settings -n shop -o json")
        .prints(&["\"colour\": \"red\"", "\"kind\": \"ConfigMap\""]);

    run!(kubectl, "get configmap settings -n shop -o jsonpath={{.data.colour}}").is("red");
    run!(kubectl, "get configmaps -n shop -o custom-columns=N:.metadata.name,C:.data.colour")
        .is("N          C\nsettings   red\n");
    run!(kubectl, "get secret key -n shop -o jsonpath={{.data.password}}").is("Y29ycmVjdCBob3JzZQ==");
    run!(kubectl, "get namespaces -o name --sort-by=.metadata.name")
        .is("namespace/default\nnamespace/kube-node-lease\nnamespace/kube-public\nnamespace/kube-system\nnamespace/shop\n");
    server.stop().await;
}

#[tokio::test]
async fn describe_prints_the_details_of_objects() {
    shop!(kubectl, server);
    let deployment = run!(kubectl, "describe deployment web -n shop");
    deployment
        .prints(&["Replicas:               2 desired | 0 updated", "StrategyType:           RollingUpdate"]);
    deployment.prints(&["25% max unavailable, 25% max surge", "Image:         server:1"]);
    run!(kubectl, "describe service web -n shop").prints(&["Type:                     ClusterIP", "80/TCP"]);
    run!(kubectl, "describe configmap settings -n shop").prints(&["colour:\n----\nred"]);
    run!(kubectl, "describe secret key -n shop").prints(&["password:  13 bytes"]);
    run!(kubectl, "describe namespace shop")
        .prints(&["Status:       Active", "kubernetes.io/metadata.name=shop"]);
    server.stop().await;
}

#[tokio::test]
async fn server_dry_run_changes_nothing() {
    shop!(kubectl, server);
    run!(kubectl, "create configmap dry -n shop --from-literal=a=b --dry-run=server")
        .is("configmap/dry created (server dry run)\n");
    run!(kubectl, "get configmap dry -n shop").assert_failure("configmaps \"dry\" not found");
    run!(kubectl, "delete configmap settings -n shop --dry-run=server").assert_success();
    run!(kubectl, "label configmap settings -n shop a=b --dry-run=server").assert_success();
    run!(kubectl, "get configmap settings -n shop -o jsonpath={{.metadata.labels}}").is("");
    server.stop().await;
}
