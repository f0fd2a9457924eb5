//! The program under the names `etcd` and `kube-apiserver`, started as controller-runtime's envtest starts
//! them.

use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::member::Plan;
use pintle_tests::{Connection, Directory, Protocol, issue, pintle, program};
use std::process::Command;
use std::time::Duration;

#[tokio::test]
async fn both_programs_get_healthy_with_the_flags_of_envtest() {
    let assets = Directory::new();
    let data = Directory::new();
    let certificates = Directory::new();
    let start = |name: &str, flags: String| {
        let mut command = Command::new(assets.path().join(name));
        command.args(flags.split_whitespace());
        Process::spawn(command, assets.path().join(format!("{name}.log")))
    };

    // envtest passes a flag if the help text has it.
    for (name, flag, is_listed) in
        [("etcd", "--unsafe-no-fsync", true), ("kube-apiserver", "--insecure-port", false)]
    {
        std::os::unix::fs::symlink(pintle(), assets.path().join(name)).unwrap();
        let mut help = tokio::process::Command::new(assets.path().join(name));
        help.arg("--help");
        let help = program::run(help, "", Duration::from_secs(60)).await.assert_success();
        assert_eq!(help.contains(flag), is_listed, "{flag}");
    }

    let ports = Plan::new(1, "envtest");
    let url = &ports.clients[0];
    let address = ports.peers[0].trim_start_matches("http://");
    let flags = format!(
        "--advertise-client-urls={url} --listen-client-urls={url} --listen-peer-urls=http://localhost:0 --unsafe-no-fsync=true"
    );
    let etcd = start("etcd", format!("{flags} --data-dir={}", data.path().display()));
    eventually!({
        let Ok(mut connection) = Connection::plain(url, Protocol::H1).await else { return false };
        connection.get("/health", &[]).await.status == 200
    })
    .await;

    issue(certificates.path(), &["apiserver", "sa-signer"]);
    let directory = certificates.path().display();
    let (host, port) = address.split_once(':').unwrap();
    let apiserver = start(
        "kube-apiserver",
        format!(
            "--allow-privileged=true --authorization-mode=RBAC --bind-address={host} --secure-port={port} --cert-dir={directory}
             --client-ca-file={directory}/ca.crt --disable-admission-plugins=ServiceAccount --etcd-servers={url}
             --service-account-issuer=https://{address}/ --service-account-key-file={directory}/sa-signer.crt
             --service-account-signing-key-file={directory}/sa-signer.key --service-cluster-ip-range=10.0.0.0/24"
        ),
    );

    let trusted = certificates.path().join("ca.crt");
    eventually!({
        let connected = Connection::to(address.parse().unwrap(), &trusted, Protocol::H1).await;
        let Ok(mut connection) = connected else { return false };
        connection.get("/healthz", &[]).await.status == 200
    })
    .await;

    apiserver.stop().await;
    etcd.stop().await;
}
