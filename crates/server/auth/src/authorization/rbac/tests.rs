//! Decisions of the index, and how it keeps up with storage.

use super::*;
use futures_util::FutureExt;
use pintle_meta::Value;
use pintle_schema::yaml;
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_watchcache::Config;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

fn read(text: &str) -> Value {
    yaml::parse(text.as_bytes()).unwrap().value
}

#[test]
fn reasons_are_those_of_kube_apiserver() {
    let mut index = Index::default();
    let role = read("{rules: [{verbs: [get], apiGroups: [''], resources: [pods]}]}");
    index.set_role("a", "r", Some(&role));
    for (name, role) in [("b", "r"), ("c", "missing"), ("d", "missing")] {
        let binding = format!(
            "{{metadata: {{name: {name}, namespace: a}}, roleRef: {{kind: Role, name: {role}}}, subjects: [{{kind: User, name: bob}}]}}"
        );
        index.set_binding("a", name, Some(&read(&binding)));
    }

    let bob = User { name: "bob".to_owned(), ..User::default() };
    let evaluation = |verb, namespace| {
        index
            .authorize(&Attributes { namespace, ..Attributes::of_resource(&bob, verb, "", "pods") })
            .now_or_never()
            .unwrap()
    };

    let allowed = evaluation("get", "a");
    assert_eq!(allowed.decision, Decision::Allow);
    assert!(allowed.is_allowed_by_rbac);
    assert_eq!(allowed.reason, "RBAC: allowed by RoleBinding \"b/a\" of Role \"r\" to User \"bob\"");

    let rejected = evaluation("list", "a");
    assert_eq!(rejected.decision, Decision::NoOpinion);
    assert_eq!(rejected.reason, "RBAC: role.rbac.authorization.k8s.io \"missing\" not found");

    assert_eq!(evaluation("get", ""), Evaluation::default());
}

/// Changes can arrive while the index is being updated.
#[tokio::test(flavor = "multi_thread")]
async fn index_syncs_changes_for_which_nobody_waits() {
    const BINDING: &str = r#"{"kind":"RoleBinding","apiVersion":"rbac.authorization.k8s.io/v1","metadata":{"namespace":"a"},
        "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"Role","name":"r"}}"#;

    let storage = Arc::new(Memory::new());
    let tasks = TaskTracker::new();
    let cache = WatchCache::start(
        Arc::<Memory>::clone(&storage),
        Config::default(),
        &tasks,
        CancellationToken::new(),
    );
    cache.wait_ready().await;

    let rbac = Rbac::new(&cache);
    let mut informers = JoinSet::new();
    informers.spawn(rbac.clone().run_informers());

    for _ in 0..200 {
        let mut last = Revision::default();
        for name in 0..5 {
            let put = Op::put(format!("/registry/rolebindings/a/{name}"), BINDING.to_owned());
            last = storage.txn(Txn::new().then(put)).await.unwrap().revision;
            tokio::task::yield_now().await;
        }
        rbac.wait_for(Duration::from_secs(60), |index| index.revision >= last).await.unwrap();
    }
}

#[tokio::test]
async fn unreadable_public_info_viewer_grants_only_health_checks() {
    const ROLE: &str = r#"{"kind":"ClusterRole","apiVersion":"rbac.authorization.k8s.io/v1",
        "rules":[{"verbs":["get"],"nonResourceURLs":["/livez","/metrics"]}]}"#;
    const BINDING: &str = r#"{"kind":"ClusterRoleBinding","apiVersion":"rbac.authorization.k8s.io/v1",
        "roleRef":{"kind":"ClusterRole","name":"system:public-info-viewer"},
        "subjects":[{"kind":"Group","name":"system:unauthenticated"}]}"#;

    let storage = Arc::new(Memory::new());
    let tasks = TaskTracker::new();
    let stop = CancellationToken::new();
    let cache = WatchCache::start(Arc::<Memory>::clone(&storage), Config::default(), &tasks, stop);
    cache.wait_ready().await;
    let rbac = Rbac::new(&cache);
    let mut informers = JoinSet::new();
    informers.spawn(rbac.clone().run_informers());

    let anonymous = User { groups: vec!["system:unauthenticated".to_owned()], ..User::default() };
    let allowed_after = async |op: Op| {
        let revision = storage.txn(Txn::new().then(op)).await.unwrap().revision;
        let index = rbac.reach(revision).await.unwrap();

        let mut paths = vec!["/livez", "/readyz", "/metrics"];
        paths.retain(|&path| {
            let request = Attributes::of_resource(&anonymous, "get", "", "");
            let evaluation =
                index.authorize(&Attributes { is_resource: false, path, ..request }).now_or_never();
            evaluation.unwrap().decision == Decision::Allow
        });
        paths
    };

    let role = "/registry/clusterroles/system:public-info-viewer";
    let binding = "/registry/clusterrolebindings/system:public-info-viewer";
    assert!(allowed_after(Op::put("/registry/clusterrolebindings/other", "damaged")).await.is_empty());
    assert!(allowed_after(Op::put(role, ROLE)).await.is_empty());
    assert_eq!(allowed_after(Op::put(binding, BINDING)).await, ["/livez", "/metrics"]);

    for (key, readable) in [(role, ROLE), (binding, BINDING)] {
        assert_eq!(allowed_after(Op::put(key, "damaged")).await, ["/livez", "/readyz"], "{key}");
        assert!(allowed_after(Op::delete(key)).await.is_empty(), "{key}");
        assert_eq!(allowed_after(Op::put(key, readable)).await, ["/livez", "/metrics"], "{key}");
    }
}

/// A server has its own copies of the resources in the catalog.
#[tokio::test]
async fn only_writes_of_roles_and_bindings_wait_for_the_index() {
    let tasks = TaskTracker::new();
    let cache =
        WatchCache::start(Arc::new(Memory::new()), Config::default(), &tasks, CancellationToken::new());
    // Without informers, the index stays behind.
    let rbac = Rbac::new(&cache);

    for (group, plural, waits) in [(GROUP, "roles", true), ("", "secrets", false)] {
        let copy = CachedResource::new(&cache, group, plural).resource().clone();
        let outcome = rbac.wrote(&copy, Revision::new(7)).now_or_never();
        assert_eq!(outcome.is_none(), waits, "{plural}");
    }
}

#[test]
fn commands_name_the_right_and_have_only_plain_words() {
    let user = |name: &str| User { name: name.to_owned(), ..User::default() };
    let account = user("system:serviceaccount:b:app");
    let scale = Attributes {
        namespace: "a",
        subresource: "scale",
        ..Attributes::of_resource(&account, "get", "apps", "deployments")
    };

    let name = "get-deployments.apps-scale";
    assert_eq!(
        commands(&scale).unwrap(),
        [
            format!("kubectl create role {name} --namespace=a --verb=get --resource=deployments.apps/scale"),
            format!("kubectl create rolebinding {name} --namespace=a --role={name} --serviceaccount=b:app"),
        ]
    );

    for name in ["$(id)", "a b", ANONYMOUS] {
        assert_eq!(commands(&Attributes { user: &user(name), ..scale.clone() }), None);
    }
    for verb in ["", "--insecure"] {
        assert_eq!(commands(&Attributes { verb, ..scale.clone() }), None);
    }
    for resource in ["*", "pods,secrets"] {
        assert_eq!(commands(&Attributes { resource, ..scale.clone() }), None);
    }
}
