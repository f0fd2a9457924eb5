//! Shutdown of a cluster, and restart on its data.

use super::cluster::{Cluster, command, is_running, until_gone};
use pintle_tests::{Directory, Kubectl, pintle};
use std::process::Command;
use std::sync::Arc;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn second_storage_takes_over_the_leases_of_an_earlier_start() {
    if !Kubectl::is_installed().await {
        return;
    }

    let directory = Arc::new(Directory::new());
    let start = |flags: &[&str], processes| {
        let mut command = Command::new(pintle());
        command.args(["dev", "--nodes=1", "--port=0", "--no-controllers"]).args(flags);
        command.arg("--data-dir").arg(directory.path());
        Cluster::start_by(command, &directory, processes)
    };
    let manifest = "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {name: l}\n";
    let lease = directory.write("lease.yaml", manifest);

    let cluster = start(&[&format!("--load={}", lease.display())], 2);
    assert!(cluster.stop().success());

    let cluster = start(&["--second-storage"], 3);
    assert!(cluster.addresses.contains_key("second-storage-1"));
    let kubectl = cluster.kubectl();
    kubectl.run("get lease l").await.assert_success();
    assert_eq!(kubectl.run("get --raw /livez/etcd-override-0").await.assert_success(), "ok");
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn processes_exit_with_the_parent_and_a_restart_has_all_data() {
        if !Kubectl::is_installed().await {
            return;
        }

        let directory = Arc::new(Directory::new());
        let cluster = Cluster::start(&directory);
        let children = cluster.children();
        let addresses = cluster.addresses.clone();
        cluster.kubectl().run("create configmap first --from-literal=a=1").await.assert_success();

        // A killed parent can't stop its children; they exit by themselves.
        cluster.kill_parent();
        // The next start waits for the processes that are still exiting.
        let cluster = Cluster::start(&directory);
        until_gone(&children).await;
        assert_eq!(cluster.addresses, addresses, "ports stay the same");
        let kubectl = cluster.kubectl();
        assert_eq!(
            kubectl.run("get configmap first --output=jsonpath={.data.a}").await.assert_success(),
            "1"
        );
        kubectl.run("--context=apiserver-2 create configmap second").await.assert_success();

        // With a graceful stop, all processes end before the parent.
        let children = cluster.children();
        assert!(cluster.stop().success());
        assert!(!children.iter().any(|pid| is_running(*pid)), "{children:?}");

        // A flag can't change the number of members.
        let other = command(&directory, "5").output().unwrap();
        assert_eq!(other.status.code(), Some(1));
        let stderr = String::from_utf8(other.stderr).unwrap();
        let error = "holds a cluster of 3 storage members, not 5\nhelp: start it with --nodes 3";
        assert!(stderr.contains(error), "{stderr}");

        let cluster = Cluster::start(&directory);
        cluster.kubectl().run("get configmap second").await.assert_success();
    }
}
