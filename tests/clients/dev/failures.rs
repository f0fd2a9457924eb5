//! Availability while a process is down.

use super::cluster::{Cluster, until_good};
use pintle_tests::{Directory, Kubectl};
use std::sync::Arc;

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn cluster_survives_the_loss_of_any_single_process() {
        if !Kubectl::is_installed().await {
            return;
        }

        let mut cluster = Cluster::start(&Arc::new(Directory::new()));
        let kubectl = cluster.kubectl();

        // A write through one API server can be read through the other at once.
        kubectl.run("create configmap before --from-literal=a=1").await.assert_success();
        kubectl.run("--context=apiserver-2 get configmap before").await.assert_success();
        let watch = "--context=apiserver-2 get configmaps --watch --output=name";
        let mut watch = kubectl.follow(watch);
        while watch.line().await != "configmap/before" {}

        // Each storage member is killed once, the leader among them: writes and the watch continue.
        for node in ["storage-1", "storage-2", "storage-3"] {
            cluster.kill(node);
            until_good(&kubectl, &format!("create configmap without-{node}")).await;
            while watch.line().await != format!("configmap/without-{node}") {}
            cluster.until_back(node);
        }

        // The first API server is killed: the other one continues to serve.
        cluster.kill("apiserver-1");
        kubectl.run("--context=apiserver-2 create configmap without-apiserver-1").await.assert_success();
        while watch.line().await != "configmap/without-apiserver-1" {}
        cluster.until_back("apiserver-1");

        let names = kubectl.run("get configmaps --output=name").await;
        for name in
            ["before", "without-storage-1", "without-storage-2", "without-storage-3", "without-apiserver-1"]
        {
            assert!(names.assert_success().contains(&format!("configmap/{name}\n")), "{names:#?}");
        }
        assert!(cluster.stop().success());
    }
}
