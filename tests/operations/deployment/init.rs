//! `pintle init` and `pintle kubeconfig` as programs, with the API server's own check of the settings.

use super::machine::Machine;
use crate::support::run;
use pintle_tests::program::ProgramOutput;
use pintle_tests::{Directory, pintle};
use std::fs;

async fn command(directory: &Directory, line: &str) -> ProgramOutput {
    let flag = directory.flag("--directory", "cluster");
    run(pintle(), &Vec::from_iter(line.split(' ').chain([flag.as_str()]))).await
}

#[tokio::test]
async fn settings_with_which_no_server_would_start_reach_no_bundle() {
    for installation in ["init 10.0.0.1", "init 10.0.0.1 --kubeadm --endpoint 10.0.0.254"] {
        let directory = Directory::new();
        command(&directory, installation).await.assert_success();
        let path = |name: &str| directory.path().join("cluster").join(name);
        let bundle = fs::read(path("bundles/10.0.0.1.bundle")).unwrap();

        for (name, text, error) in [
            ("apiserver.flags", "--event-tll=1h", "unknown flag: --event-tll"),
            ("apiserver.flags", "--event-ttl=soon", "--event-ttl"),
            ("apiserver.flags", "--event-ttl 1h", "line 1 must be one flag"),
            ("apiserver.flags", "--token-auth-file=/etc/hostname", "the machines would not get"),
            ("apiserver.flags", "--client-crl-file=", "must not set --client-crl-file"),
            ("audit-policy.yaml", "rules: [", "cluster/audit-policy.yaml"),
            ("encryption.yaml", "kind: Secret", "cluster/encryption.yaml"),
            ("pki/crl.pem", "nothing", "cluster/pki/crl.pem"),
        ] {
            let before = fs::read(path(name)).unwrap();
            fs::write(path(name), text).unwrap();
            command(&directory, "init").await.assert_failure(error);
            assert_eq!(fs::read(path("bundles/10.0.0.1.bundle")).unwrap(), bundle, "{name}");
            fs::write(path(name), before).unwrap();
        }
    }
}

#[tokio::test]
async fn all_kubeconfigs_of_a_person_are_revoked_by_their_name() {
    let directory = Directory::new();
    command(&directory, "init 10.0.0.1").await.assert_success();
    let output = directory.flag("--output", "alice.conf");

    for _ in 0..2 {
        command(&directory, &format!("kubeconfig alice --group developers {output}")).await.assert_success();
    }
    command(&directory, &format!("kubeconfig bob {output}")).await.assert_failure("is no kubeconfig of bob");
    command(&directory, "kubeconfig eve --group system:masters").await.assert_failure("not for people");
    command(&directory, "init --revoke bob").await.assert_failure("neither a user");

    let revoked = command(&directory, "init --revoke alice").await.assert_success();
    assert_eq!(revoked.matches(r#"refuse "alice" in the groups ["developers"]"#).count(), 2, "{revoked}");

    command(&directory, "init --renew").await.assert_success();
    let revoked = command(&directory, &format!("init {}", directory.flag("--revoke", "cluster/admin.conf")))
        .await
        .assert_success();
    assert_eq!(revoked.matches(r#"refuse "kubernetes-admin""#).count(), 2, "{revoked}");
}

#[tokio::test]
async fn one_set_of_certificates_is_kept_until_it_is_renewed() {
    let directory = Directory::new();
    let init = "init --certificates-for 10.0.0.1 *.storage.test";
    let read = |name: &str| fs::read(directory.path().join("cluster/pki").join(name)).unwrap();
    command(&directory, init).await.assert_success();
    let before = ["ca.crt", "sa.key", "apiserver.crt"].map(read);

    assert!(command(&directory, init).await.assert_success().contains("No file needs a change"));
    command(&directory, &format!("{init} --renew")).await.assert_success();
    assert_eq!(["ca.crt", "sa.key"].map(read), before[..2]);
    assert_ne!(read("apiserver.crt"), before[2]);

    fs::remove_file(directory.path().join("cluster/pki/ca.key")).unwrap();
    command(&directory, init).await.assert_failure("ca.key is missing");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn published_digest_follows_a_reloaded_file() {
    let mut machine = Machine::new(&["127.0.0.1"]).await;
    fs::copy(machine.path("pki/ca.crt"), machine.path("clients.crt")).unwrap();
    let port = machine.ports().api;
    let mut server = machine.program("pintle");
    server.current_dir(machine.path("")).args([
        "apiserver",
        "--embedded-storage=memory",
        "--authorization-mode=RBAC",
    ]);
    server.args(["--tls-cert-file=pki/apiserver.crt", "--tls-private-key-file=pki/apiserver.key"]);
    server.args([
        "--client-ca-file=clients.crt",
        "--bind-address=127.0.0.1",
        "--advertise-address=192.0.2.1",
    ]);
    server.arg(format!("--secure-port={port}"));
    machine.start("apiserver", server);
    machine.ready("127.0.0.1").await;

    let [authority, certificate, key] =
        ["pki/ca.crt", "pki/admin.crt", "pki/admin.key"].map(|name| machine.text(name));
    let url = format!("https://127.0.0.1:{port}/metrics");
    let series = async || {
        let words = [
            "--silent",
            "--noproxy",
            "*",
            "--cacert",
            &authority,
            "--cert",
            &certificate,
            "--key",
            &key,
            &url,
        ];
        let page = run("curl", &words).await.assert_success();
        let is_wanted = |line: &&str| {
            line.starts_with("pintle_access_setting_info{") && line.contains(r#""client-ca-file""#)
        };
        Vec::from_iter(page.lines().filter(is_wanted).map(str::to_owned))
    };
    let before = series().await;
    assert!(before.len() == 1 && !before[0].contains("unset"), "{before:?}");

    let both = ["pki/ca.crt", "pki/front-proxy-ca.crt"].map(|name| fs::read(machine.path(name)).unwrap());
    fs::write(machine.path("clients.crt"), both.concat()).unwrap();
    pintle_testkit::eventually!({
        let after = series().await;
        if after.len() == 1 && after != before { Ok(()) } else { Err(format!("{after:?}")) }
    })
    .await;
}

#[tokio::test]
async fn directory_of_release_0_4_keeps_its_keys_and_gets_no_backups() {
    let directory = Directory::new();
    let Some(released) = pintle_tests::released("dd422fa", &directory) else { return };
    run(released, &["init", "10.0.0.1", &directory.flag("--directory", "cluster")]).await.assert_success();
    let read = |name: &str| fs::read_to_string(directory.path().join("cluster").join(name)).unwrap();
    let kept = ["pki/ca.key", "pki/sa.key", "encryption.yaml", "admin.conf"];
    let before = kept.map(read);

    assert!(command(&directory, "init").await.assert_success().contains("Backups are off"));
    assert_eq!(kept.map(read), before);
    // The servers of that release have no revocation list, and the new bundle must know that.
    let cluster = pintle_meta::value::parse(read("cluster.json").as_bytes()).unwrap();
    assert!(cluster.texts_at(&["issued", "--client-crl-file"]).any(|digest| digest == "unset"));
}

#[tokio::test]
async fn directory_of_release_0_5_keeps_its_keys_and_its_settings() {
    let directory = Directory::new();
    let Some(released) = pintle_tests::released("30f378b", &directory) else { return };
    let init = ["init", "127.0.0.1", "--controllers", &directory.flag("--directory", "cluster")];
    run(released, &init).await.assert_success();
    let read = |name: &str| fs::read_to_string(directory.path().join("cluster").join(name)).unwrap();
    let kept = ["pki/ca.key", "pki/sa.key", "pki/archive.key", "encryption.yaml", "admin.conf"];
    let before = kept.map(read);
    let settings = || {
        let cluster = pintle_meta::value::parse(read("cluster.json").as_bytes()).unwrap();
        ["id", "machines", "membership", "kubernetesVersion", "hasControllers", "installation", "backups"]
            .map(|field| cluster.get(field).unwrap().clone())
    };
    let settings_before = settings();

    // It also reads the bundle of that release, and fails if it can't.
    assert!(command(&directory, "init").await.assert_success().contains("stay on each machine"));
    assert_eq!(kept.map(read), before);
    assert_eq!(settings(), settings_before);
}
