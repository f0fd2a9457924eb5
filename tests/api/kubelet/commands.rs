//! kubectl exec, attach and cp.

use super::cluster::{Cluster, everywhere};
use pintle_tests::Kubectl;

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_exec_and_attach_run_commands() {
    if Kubectl::is_installed().await {
        everywhere(exec_and_attach).await;
    }
}

async fn exec_and_attach(cluster: Cluster) {
    for kubectl in cluster.kubectls() {
        kubectl.run("exec p -- echo hello").await.is("hello\n");
        let long = "a line of many\n".repeat(20_000);
        kubectl.run_with("exec -i p -- cat", &long).await.is(&long);

        let result =
            kubectl.words(&["exec", "p", "--", "sh", "-c", "echo out; echo err >&2; exit 3"], "").await;
        assert_eq!((result.ended.code, result.ended.stdout.as_str()), (Some(3), "out\n"), "{result:?}");
        let stderr = &result.ended.stderr;
        assert!(stderr.contains("err\n") && stderr.contains("exit code 3"), "{result:?}");

        kubectl.run("exec two -c gone -- true").await.assert_failure("container not found (\"gone\")");
        kubectl
            .run("exec two -c none -- true")
            .await
            .assert_failure("container none is not valid for pod two");
        let attached = kubectl.run_with("attach -i p", "come back\n").await;
        assert_eq!(attached.ended.stdout, "come back\n", "{attached:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_cp_copies_files_in_both_directions() {
    if Kubectl::is_installed().await {
        everywhere(copy_in_both_directions).await;
    }
}

async fn copy_in_both_directions(cluster: Cluster) {
    let container = cluster.kubelet.container();
    for (round, kubectl) in cluster.kubectls().enumerate() {
        let bytes: Vec<u8> = (0..1_000_000_u32).map(|n| (n.wrapping_mul(7919) >> 5) as u8).collect();
        let here = container.join("../here");
        let back = container.join("../back");
        std::fs::write(&here, &bytes).unwrap();

        let there = format!("there-{round}");
        kubectl.run(&format!("cp {} p:{there}", here.display())).await.assert_success();
        assert!(std::fs::read(container.join(&there)).unwrap() == bytes, "the copy in the container differs");

        kubectl.run(&format!("cp p:{there} {}", back.display())).await.assert_success();
        assert!(std::fs::read(&back).unwrap() == bytes, "the file copied back differs");
    }
}
