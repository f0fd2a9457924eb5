//! Several API servers on one storage. Each advertises an address of its own, as on different machines.

use pintle_meta::Value;
use pintle_meta::value::parse;
use pintle_storage::etcd::Etcd;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Apiserver, Directory};

/// Key of the Endpoints object.
pub(crate) const ENDPOINTS: &str = "/registry/services/endpoints/default/kubernetes";

/// Storage for any number of API servers: one member, or three in the long form.
pub(crate) struct Cluster {
    plan: Plan,
    _members: Vec<Process>,
    _directory: Directory,
}

impl Cluster {
    pub(crate) async fn start(token: &str) -> Cluster {
        let count = if pintle_skip::is_long_run() { 3 } else { 1 };
        let directory = Directory::new();
        let plan = Plan::new(count, token);
        let members =
            (0..count).map(|index| plan.start(index, &directory.path().join(Plan::name(index)))).collect();
        plan.healthy().await;
        Cluster { plan, _members: members, _directory: directory }
    }

    /// Starts an API server that advertises `192.0.2.HOST`.
    pub(crate) fn apiserver(&self, host: u8, flags: &[&str]) -> Apiserver {
        let all = [
            self.plan.etcd_servers(),
            format!("--advertise-address=192.0.2.{host}"),
            "--storage-media-type=application/json".to_owned(),
        ];
        let flags: Vec<&str> = all.iter().map(String::as_str).chain(flags.iter().copied()).collect();
        Apiserver::start(&flags)
    }

    /// Client of the storage.
    pub(crate) fn storage(&self) -> Etcd {
        self.plan.storage()
    }
}

/// Addresses in a JSON text, in its order.
pub(crate) fn addresses(text: &str) -> Vec<String> {
    text.split('"').filter(|word| word.starts_with("192.0.2.")).map(str::to_owned).collect()
}

/// Items of a list.
pub(crate) fn items(body: &[u8]) -> Vec<Value> {
    parse(body).unwrap()["items"].as_list().unwrap().to_vec()
}
