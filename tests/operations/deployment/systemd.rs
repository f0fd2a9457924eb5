//! Units and their environment files.

use super::machine::Machine;
use super::read;
use crate::support::run;
use pintle_tests::program::exists;
use pintle_tests::{Directory, pintle};
use std::collections::BTreeMap;

const UNITS: [&str; 3] = ["pintle-storage.service", "pintle-apiserver.service", "pintle-archive.service"];

#[tokio::test]
async fn init_says_that_history_is_on() {
    let directory = Directory::new();
    let cluster = directory.flag("--directory", "cluster");
    let output = run(pintle().to_str().unwrap(), &["init", "10.0.0.1", &cluster]).await.assert_success();
    assert!(output.contains("deleted Secrets stay") && output.contains("for a day"), "{output}");
    assert!(read("systemd/storage.env").contains("\nETCD_HISTORY_RETENTION=24h\n"));
}

#[tokio::test]
async fn units_are_valid() {
    if !exists("systemd-analyze") {
        pintle_tests::skip("install systemd-analyze (Debian: systemd)");
        return;
    }

    let directory = Directory::new();
    for unit in UNITS {
        let text = read(&format!("systemd/{unit}")).replace("/usr/bin/pintle", pintle().to_str().unwrap());
        let file = directory.write(unit, &text);

        let ended = run("systemd-analyze", &["verify", "--man=no", file.to_str().unwrap()]).await;
        assert_eq!((ended.code, ended.stdout.as_str(), ended.stderr.as_str()), (Some(0), "", ""), "{unit}");
    }
}

/// For a unit, a static Pod or a container, an empty directory may be a volume that is not mounted yet.
#[test]
fn no_file_consents_to_replacing_a_member() {
    for file in [
        "systemd/pintle-storage.service",
        "systemd/storage.env",
        "debian/postinst",
        "kubeadm/manifests/etcd.yaml",
        "kubeadm/patches/etcd0+strategic.yaml",
        "compose/compose.yaml",
    ] {
        assert!(!read(file).to_lowercase().replace('_', "-").contains("replace-lost-member"), "{file}");
    }
}

/// The service manager must not kill a server that still finishes requests.
#[test]
fn servers_have_enough_time_to_stop() {
    for (file, limit) in [
        ("systemd/pintle-apiserver.service", "TimeoutStopSec="),
        ("kubeadm/manifests/kube-apiserver.yaml", "terminationGracePeriodSeconds: "),
    ] {
        let text = read(file);
        let seconds = |before: &str| -> u32 {
            let after = text.split(before).nth(1).unwrap_or_else(|| panic!("{file} has no {before}"));
            after.split(|digit: char| !digit.is_ascii_digit()).next().unwrap().parse().unwrap()
        };

        // Default of --request-timeout.
        let requests = seconds("--shutdown-watch-termination-grace-period=").max(60);
        assert!(seconds(limit) >= seconds("--shutdown-delay-duration=") + requests + 10, "{file}");
    }
}

/// Variables of an environment file. A backslash at the end of a line continues it.
fn environment(name: &str) -> BTreeMap<String, String> {
    let text = read(&format!("systemd/{name}"));
    let lines = text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join("\n");
    let lines = lines.replace("\\\n", "");
    let variables = lines.lines().filter_map(|line| line.split_once('='));
    variables.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect()
}

/// Starts both services with the settings that packages install.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn services_start_with_the_installed_settings() {
    let mut machine = Machine::new(&["127.0.0.1"]).await;
    let adapt = |text: &str| machine.with_ports(text).replace("/etc/pintle", &machine.text(""));

    let mut storage = machine.program("pintle");
    storage.arg("storage").env("ETCD_DATA_DIR", machine.path("data"));
    storage.envs(environment("storage.env").iter().map(|(name, value)| (name, adapt(value))));

    let mut apiserver = machine.program("pintle");
    // `$PINTLE_APISERVER_FLAGS` in the unit is split at white space.
    let flags = adapt(&environment("apiserver.env")["PINTLE_APISERVER_FLAGS"]);
    apiserver.arg("apiserver").args(flags.split_whitespace()).arg("--bind-address=127.0.0.1");

    machine.start("storage", storage);
    machine.start("apiserver", apiserver);
    machine.ready("127.0.0.1").await;
    machine.publishes_front_proxy("127.0.0.1").await;
}
