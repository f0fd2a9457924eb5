//! Admission with a stale watch cache. The clock is paused and all tasks run on one thread, so the cache gets
//! a write only when a test awaits something.

use super::*;
use pintle_catalog::catalog;
use pintle_config::User;
use pintle_meta::value::parse;
use pintle_resources::{Conversions, ResourceEndpoint, ServedResources};
use pintle_storage::memory::Memory;
use pintle_storage::{Op, Storage, Txn};
use pintle_watchcache::Config;
use std::time::Duration;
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

        let services = ClusterServices::new(&cache, false, &Default::default());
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
            warnings: &Default::default(),
            annotations: &Default::default(),
            trace: Default::default(),
            audits_objects: false,
            served: Arc::new(ServedResources::new(
                &Default::default(),
                Default::default(),
                std::time::UNIX_EPOCH,
            )),
            conversions: &self.conversions,
            aggregation: &self.aggregation,
        };

        let mut pod = parse(br#"{"metadata":{"name":"p"},"spec":{"containers":[]}}"#).unwrap();
        self.admission.mutate(&request, &mut pod).await.map_err(|status| status.message)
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
