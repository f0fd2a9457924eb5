//! Information about a server: version, health, API resources and documentation of kinds.

use super::{kubectl_here, run};

/// Cells of the table row whose first cell is `first`.
fn row<'a>(table: &'a str, first: &str) -> Vec<&'a str> {
    let mut rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.find(|row| row.first() == Some(&first)).unwrap_or_default()
}

#[tokio::test]
async fn version_and_cluster_info_describe_the_server() {
    kubectl_here!(kubectl, server);
    let version = run!(kubectl, "version");
    assert_eq!(version.ended.code, Some(0));
    assert!(version.ended.stdout.contains("Server Version: v1.36."), "{version:?}");

    // kubectl warns if the minor versions differ by more than one.
    let is_near =
        (35..=37).any(|minor| version.ended.stdout.contains(&format!("Client Version: v1.{minor}.")));
    assert_eq!(version.ended.stderr.contains("version difference"), !is_near, "{version:?}");

    // Only a server that was built together with kubectl passes.
    run!(kubectl, "get namespaces --match-server-version").assert_failure("differs from client version");

    let info = run!(kubectl, "cluster-info");
    info.prints(&["Kubernetes control plane", &format!("https://{}", server.address)]);
    run!(kubectl, "get --raw /readyz").is("ok");
    run!(kubectl, "get --raw /metrics").prints(&["apiserver_request_total"]);
    run!(kubectl, "get --raw /livez?verbose").prints(&["[+]ping ok", "livez check passed"]);
    server.stop().await;
}

#[tokio::test]
async fn get_componentstatuses_returns_the_health_of_components() {
    kubectl_here!(kubectl, server);
    // Each response has a warning that this kind is deprecated.
    let printed = async |line: &str| kubectl.run(line).await.ended.stdout;
    let table = &printed("get componentstatuses").await;
    assert_eq!(row(table, "etcd-0"), ["etcd-0", "Healthy", "ok"]);
    assert!(!row(table, "scheduler").is_empty() && !row(table, "controller-manager").is_empty(), "{table}");

    let selected = printed("get componentstatuses --field-selector metadata.name=etcd-0 -o name").await;
    assert_eq!(selected, "componentstatus/etcd-0\n");
    assert_eq!(printed("get componentstatuses -l a=b -o name").await, "");
    server.stop().await;
}

/// The URL is longer than 64 KiB.
#[tokio::test]
async fn get_accepts_a_selector_with_5000_values() {
    kubectl_here!(kubectl, server);
    let names: Vec<String> = (0..5000).map(|number| format!("namespace-{number}")).collect();
    let selector = format!("kubernetes.io/metadata.name in (default,{})", names.join(","));
    kubectl.words(&["get", "namespaces", "-l", &selector, "-o", "name"], "").await.is("namespace/default\n");
    server.stop().await;
}

#[tokio::test]
async fn api_resources_and_api_versions_list_the_api() {
    kubectl_here!(kubectl, server);
    let resources = run!(kubectl, "api-resources");
    let table = resources.assert_success();
    assert_eq!(row(table, "configmaps"), ["configmaps", "cm", "v1", "true", "ConfigMap"]);
    assert_eq!(row(table, "deployments"), ["deployments", "deploy", "apps/v1", "true", "Deployment"]);
    assert_eq!(row(table, "namespaces"), ["namespaces", "ns", "v1", "false", "Namespace"]);
    assert_eq!(row(table, "leases"), ["leases", "coordination.k8s.io/v1", "true", "Lease"]);

    let apps = run!(kubectl, "api-resources --api-group=apps -o name");
    apps.is(
        "controllerrevisions.apps\ndaemonsets.apps\ndeployments.apps\nreplicasets.apps\nstatefulsets.apps\n",
    );
    run!(kubectl, "api-versions").prints(&[
        "apps/v1\n",
        "batch/v1\n",
        "rbac.authorization.k8s.io/v1\n",
        "\nv1\n",
    ]);
    server.stop().await;
}

#[tokio::test]
async fn flowschema_table_is_sorted_by_precedence() {
    kubectl_here!(kubectl, server);
    let table = run!(kubectl, "get flowschemas --no-headers");
    let names: Vec<&str> =
        table.assert_success().lines().filter_map(|line| line.split_whitespace().next()).collect();
    assert_eq!(names[..3], ["exempt", "probes", "system-leader-election"]);
    assert_eq!(names.last(), Some(&"catch-all"));
    assert!(
        table.assert_success().lines().all(|line| line.ends_with("False")),
        "no priority level is missing"
    );

    let names = run!(kubectl, "get flowschemas -o name");
    assert!(names.assert_success().starts_with("flowschema.flowcontrol.apiserver.k8s.io/catch-all\n"));
    server.stop().await;
}

#[tokio::test]
async fn explain_prints_the_fields_of_a_kind() {
    kubectl_here!(kubectl, server);
    let tree = run!(kubectl, "explain pod.spec.containers --recursive");
    tree.prints(&["KIND:       Pod", "VERSION:    v1", "FIELD: containers <[]Container>"]);
    tree.prints(&[
        "  imagePullPolicy\t<string>",
        "    containerPort\t<integer> -required-",
        "enum: Always, IfNotPresent, Never",
    ]);

    let field = run!(kubectl, "explain deployment.spec.replicas");
    field.prints(&["GROUP:      apps", "FIELD: replicas <integer>", "Number of desired pods."]);
    run!(kubectl, "explain pod.spec.nonsense").assert_failure("field \"nonsense\" does not exist");
    server.stop().await;
}
