//! Admission with a stale watch cache. The clock is paused and all tasks run on one thread, so the cache gets
//! a write only when a test awaits something.

mod json_patch;
mod shortages;

use super::*;
use pintle_catalog::{catalog, custom};
use pintle_context::Evaluator;
use pintle_identity::User;
use pintle_meta::ObjectMut;
use pintle_meta::value::parse;
use pintle_resources::{Conversions, CustomGroups, Group, ResourceEndpoint, ServedResources};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_watchcache::Config;
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

struct Cluster {
    storage: Arc<Memory>,
    admission: Arc<Admission>,
    conversions: Arc<Conversions>,
    aggregation: Arc<pintle_resources::Aggregation>,
}

impl Cluster {
    async fn start() -> Cluster {
        let storage = Arc::new(Memory::new());
        let tasks = TaskTracker::new();
        let stop = CancellationToken::new();
        let cache = WatchCache::start(Arc::<Memory>::clone(&storage), Config::default(), &tasks, stop);
        cache.wait_ready().await;

        let services = ClusterServices::new(&cache, false, &Default::default(), FeatureGates::default());
        let config = AdmissionConfig::default();
        let admission = Admission::new(&config, FeatureGates::default(), &cache, &Arc::default(), &services);
        let admission = Arc::new(admission.unwrap());
        let aggregation =
            Arc::new(pintle_resources::Aggregation::new(&Default::default(), &services).unwrap());
        let conversions = Arc::new(Conversions::new(&services, cache.caches()));
        Cluster { storage, admission, aggregation, conversions }
    }

    /// Writes directly to storage, as another API server would.
    async fn put(&self, key: &str, object: &str) -> Revision {
        let put = Op::put(format!("/registry/{key}"), object.to_owned());
        self.storage.txn(Txn::new().then(put)).await.unwrap().revision
    }

    /// Admits a new pod in the namespace `n`. The error is the message of the rejection.
    async fn create_pod(&self) -> Result<(), String> {
        let resource =
            catalog().resources().iter().find(|candidate| candidate.names.plural == "pods").unwrap();
        self.create(resource).await
    }

    async fn create(&self, resource: &Arc<Resource>) -> Result<(), String> {
        self.admit(resource, &Evaluator::Unlimited).await.map(drop).map_err(|status| status.message)
    }

    /// Runs both phases for a new object, and returns it.
    async fn admit(&self, resource: &Arc<Resource>, evaluator: &Evaluator) -> Result<Value, Status> {
        let attributes = Attributes {
            operation: Operation::Create,
            gates: pintle_config::FeatureGates::default(),
            resource: resource.group_resource(),
            subresource: "",
            schema: &resource.versions[0].schema,
            namespace: "n",
            name: "p",
            user: &User::default(),
            is_dry_run: false,
            is_loopback: false,
            version: "v1",
        };

        let request = AdmissionRequest {
            attributes,
            endpoint: &ResourceEndpoint::new(Arc::clone(resource), 0),
            options: &(),
            deadline: None,
            evaluator,
            warnings: &Default::default(),
            annotations: &Default::default(),
            trace: Default::default(),
            audits_objects: false,
            served: Arc::new(ServedResources::new(&Default::default(), Default::default(), UNIX_EPOCH)),
            conversions: &self.conversions,
            aggregation: &self.aggregation,
        };

        let mut pod = parse(br#"{"metadata":{"name":"p"},"spec":{"containers":[]}}"#).unwrap();
        pod.set_group_version_kind(&resource.versions[0].kind);
        self.admission.mutate(&request, &mut pod).await?;
        self.admission.validate(&request, &pod).await?;
        Ok(pod)
    }
}

const ACTIVE: &str =
    r#"{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"n"},"status":{"phase":"Active"}}"#;
const ACCOUNT: &str =
    r#"{"kind":"ServiceAccount","apiVersion":"v1","metadata":{"name":"default","namespace":"n"}}"#;

#[tokio::test(start_paused = true)]
async fn stale_cache_does_not_cause_rejection() {
    let cluster = Cluster::start().await;
    assert_eq!(cluster.create_pod().await, Err("namespaces \"n\" not found".to_owned()));

    cluster.put("namespaces/n", ACTIVE).await;
    cluster.put("serviceaccounts/n/default", ACCOUNT).await;
    assert_eq!(cluster.create_pod().await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn own_writes_are_visible_to_plugins_at_once() {
    let cluster = Cluster::start().await;
    cluster.put("namespaces/n", ACTIVE).await;
    cluster.put("serviceaccounts/n/default", ACCOUNT).await;
    assert_eq!(cluster.create_pod().await, Ok(()));

    let revision = cluster.put("namespaces/n", &ACTIVE.replace("Active", "Terminating")).await;
    let namespaces =
        catalog().resources().iter().find(|candidate| candidate.names.plural == "namespaces").unwrap();
    cluster.admission.wrote(namespaces, revision);

    let rejected = cluster.create_pod().await.unwrap_err();
    assert!(rejected.ends_with("in namespace n because it is being terminated"), "{rejected}");
}

#[tokio::test(start_paused = true)]
async fn create_waits_for_default_service_account() {
    let cluster = Cluster::start().await;
    cluster.put("namespaces/n", ACTIVE).await;

    let started = Instant::now();
    let rejected = cluster.create_pod().await.unwrap_err();
    assert!(rejected.ends_with("serviceaccount \"default\" not found"), "{rejected}");
    assert!(started.elapsed() > Duration::from_secs(1) && started.elapsed() < Duration::from_secs(3));

    let controller = async {
        sleep(Duration::from_millis(500)).await;
        cluster.put("serviceaccounts/n/default", ACCOUNT).await;
    };
    assert_eq!(tokio::join!(cluster.create_pod(), controller).0, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn policy_is_not_skipped_while_the_crd_of_its_parameters_may_be_loading() {
    const POLICY: &str = r#"{"kind":"MutatingAdmissionPolicy","apiVersion":"admissionregistration.k8s.io/v1",
        "metadata":{"name":"p"},"spec":{"failurePolicy":"Ignore","paramKind":{"apiVersion":"example.com/v1","kind":"Limit"},
        "matchConstraints":{"resourceRules":[{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["pods"]}]}}}"#;
    const BINDING: &str = r#"{"kind":"MutatingAdmissionPolicyBinding","apiVersion":"admissionregistration.k8s.io/v1",
        "metadata":{"name":"p"},"spec":{"policyName":"p","paramRef":{"name":"limit"}}}"#;

    let cluster = Cluster::start().await;
    cluster.put("namespaces/n", ACTIVE).await;
    cluster.put("serviceaccounts/n/default", ACCOUNT).await;
    cluster.put("mutatingadmissionpolicies/p", POLICY).await;
    cluster.put("mutatingadmissionpolicybindings/p", BINDING).await;
    sleep(Duration::from_secs(1)).await;

    let rejected = cluster.create_pod().await.unwrap_err();
    assert!(rejected.starts_with("the server has not loaded the CRDs"), "{rejected}");
}

#[tokio::test(start_paused = true)]
async fn is_synced_once_all_configurations_were_readable() {
    const KEY: &str = "validatingwebhookconfigurations/a";
    const READABLE: &str = r#"{"kind":"ValidatingWebhookConfiguration","apiVersion":"admissionregistration.k8s.io/v1",
        "metadata":{"name":"a"}}"#;

    let cluster = Cluster::start().await;
    for (stored, is_synced) in [("damaged", false), (READABLE, true), ("damaged", true)] {
        cluster.put(KEY, stored).await;
        sleep(Duration::from_secs(1)).await;
        assert_eq!(cluster.admission.has_synced(), is_synced, "{stored}");
    }
}

#[tokio::test(start_paused = true)]
async fn webhook_for_all_resources_keeps_only_the_served_ones() {
    let cluster = Cluster::start().await;
    let configuration = r#"{"kind":"MutatingWebhookConfiguration","apiVersion":"admissionregistration.k8s.io/v1",
        "metadata":{"name":"a"},"webhooks":[{"name":"a.example.com","clientConfig":{"url":"https://127.0.0.1:1/"},
        "rules":[{"apiGroups":["*"],"apiVersions":["*"],"operations":["*"],"resources":["*"]}],
        "objectSelector":{"matchLabels":{"absent":"true"}}}]}"#;
    cluster.put("namespaces/n", ACTIVE).await;
    cluster.put("mutatingwebhookconfigurations/a", configuration).await;
    sleep(Duration::from_secs(1)).await;

    let crd = br#"{"spec":{"group":"example.com","versions":[{"name":"v1","served":true,"storage":true}]},
        "status":{"acceptedNames":{"plural":"tabs","singular":"tab","kind":"Tab","listKind":"TabList"},
        "conditions":[{"type":"Established","status":"True"}]}}"#;
    let source: custom::CrdSource = Arc::new(|| parse(crd).unwrap());
    let resources = [1, 2].map(|generation| {
        Arc::new(custom::resource(&source(), generation, &source, &Default::default()).unwrap())
    });
    for resource in &resources {
        cluster.create(resource).await.unwrap();
    }
    let is_held = || resources.each_ref().map(|resource| Arc::strong_count(resource) > 1);
    assert_eq!(is_held(), [true, true]);

    let built_in = ServedResources::new(&Default::default(), Default::default(), UNIX_EPOCH);
    let mut groups = CustomGroups::default();
    let group = Group::new("example.com".into(), resources[1..].iter()).unwrap();
    groups.served.insert("example.com".into(), Arc::new(group));
    cluster.admission.forget_replaced(&built_in.with_custom_groups(&groups, UNIX_EPOCH));
    drop(groups);
    assert_eq!(is_held(), [false, true]);

    cluster.admission.forget_replaced(&built_in);
    assert_eq!(is_held(), [false, false]);
}
