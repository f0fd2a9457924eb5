//! Follows the manual's page on tenants, with Pintle's API server and kube-apiserver.

use pintle_launcher::free_ports;
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::manual::{code_blocks, replace};
use pintle_tests::member::start_single;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{ControlPlane, Directory, Kubectl, pintle};
use std::process::Command;
use std::time::Duration;

const PAGE: &str = "operations/tenants.md";
/// Finds the programs, and gives `pintle ctl` time on a busy machine.
const PROGRAMS: &str = r#"
PATH=${KUBERNETES_SERVER_BIN:+$KUBERNETES_SERVER_BIN:}$PATH
kubectl() { command "${KUBECTL:-kubectl}" "$@"; }
pintle() { "$PINTLE" "$@" --dial-timeout=60s --command-timeout=60s; }"#;

/// Runs commands of the page in one directory, on free ports.
struct Shell {
    directory: Directory,
    ports: Vec<u16>,
    definitions: String,
}

impl Shell {
    fn command(&self, script: &str) -> Command {
        let mut script = format!("{PROGRAMS}\n{}\n{script}", self.definitions);
        let mut command = Command::new("bash");
        for (example, port) in [2379, 2380, 6443, 6444].iter().zip(&self.ports) {
            for before in ["127.0.0.1:", "port="] {
                script = script.replace(&format!("{before}{example}"), &format!("{before}$PORT_{example}"));
            }
            command.env(format!("PORT_{example}"), port.to_string());
        }
        command.args(["-eo", "pipefail", "-c", &script]).current_dir(self.directory.path());
        command.env("PINTLE", pintle()).env("HOME", self.directory.path());
        command
    }

    fn start(&self, line: &str, log: &str) -> Process {
        let line = format!("exec {line}").replace("exec pintle", r#"exec "$PINTLE""#);
        Process::spawn(self.command(&line), self.directory.path().join(log))
    }

    async fn run(&self, script: &str) -> ProgramOutput {
        program::run(self.command(script).into(), "", Duration::from_secs(300)).await
    }

    async fn ok(&self, script: &str) -> String {
        self.run(script).await.assert_success()
    }

    async fn until(&self, script: &str) {
        eventually!(every = Duration::from_millis(500), {
            let ended = self.run(script).await;
            if ended.code == Some(0) { Ok(()) } else { Err(format!("{script}: {ended:#?}")) }
        })
        .await;
    }
}

#[tokio::test]
async fn a_full_storage_admits_only_a_restore_that_deletes() {
    if Command::new("openssl").arg("version").output().is_err() {
        return pintle_tests::skip("install openssl");
    }
    let [certificates, storage] = code_blocks(PAGE, "1. Start the storage");
    let [definitions, enable, archiver] = code_blocks(PAGE, "2. Enable authentication");
    let shell = Shell { directory: Directory::new(), ports: free_ports(2).unwrap(), definitions };
    shell.ok(&certificates).await;
    let _storage = shell
        .start(&format!("{storage} --disk-reserve-bytes=0 --quota-backend-bytes=2000000"), "storage.log");
    shell.until("pintle ctl member list | grep 127.0.0.1:2379").await;
    shell.ok(&format!("{enable}\npintle ctl tenant add blue")).await;
    let _archiver = shell.start(&format!("{archiver} --interval=200ms --dial-timeout=60s"), "archiver.log");
    shell.until("pintle ctl archive status").await;

    let restore_of = async |value: &str| {
        let put = crate::support::json_output(
            shell.run(&format!("pintle ctl put /blue/kept {value} -w json")).await,
        );
        format!("pintle ctl tenant restore blue --to-revision {} --yes", put["header"]["revision"])
    };
    let writing_restore = restore_of("earlier").await;
    let restore = restore_of("later").await;
    shell.until(&restore).await;
    let flood = "for i in $(seq 100); do pintle ctl put /blue/$i $(openssl rand -hex 50000); done";
    shell.run(flood).await.assert_failure("database space exceeded");

    shell.run(&writing_restore).await.assert_failure("the restore would write");
    assert!(shell.ok("pintle ctl tenant list").await.contains("prefix"));

    // This is what an interrupted restore leaves.
    shell.ok("pintle ctl put pintle/tenants/closed/blue x; pintle ctl role revoke-permission blue /blue/ --prefix").await;
    let [give_up] = code_blocks(PAGE, "Give up a restore");
    shell
        .ok(&format!("{give_up}\npintle ctl --cert tenant-blue.crt --key tenant-blue.key get /blue/kept"))
        .await;

    shell.ok(&restore).await;
    assert_eq!(shell.ok("pintle ctl get /blue/ --prefix --keys-only").await.trim(), "/blue/kept");
}

#[tokio::test]
async fn certificate_works_only_for_the_tenant_that_got_it() {
    if Command::new("openssl").arg("version").output().is_err() {
        return pintle_tests::skip("install openssl");
    }
    let [certificates, storage] = code_blocks(PAGE, "1. Start the storage");
    let [definitions, enable, archiver] = code_blocks(PAGE, "2. Enable authentication");
    let shell = Shell { directory: Directory::new(), ports: free_ports(2).unwrap(), definitions };
    shell.ok(&certificates).await;
    let _storage = shell.start(&format!("{storage} --disk-reserve-bytes=0"), "storage.log");
    shell.until("pintle ctl member list | grep 127.0.0.1:2379").await;
    shell.ok(&enable).await;
    let _archiver = shell.start(&format!("{archiver} --interval=200ms --dial-timeout=60s"), "archiver.log");
    shell.until("pintle ctl archive status").await;

    let ctl_of =
        |owner: &str| format!("pintle ctl --cert {owner}/tenant-blue.crt --key {owner}/tenant-blue.key");
    let ways_to_end = [
        ("first", ""),
        ("second", "pintle ctl tenant remove blue --yes"),
        ("third", "pintle ctl tenant remove blue --yes; pintle ctl user add blue --no-password"),
        ("fourth", "pintle ctl user delete blue; pintle ctl del --prefix /blue/"),
    ];
    let assert_owner = async |owner: &str, count: usize| {
        assert_eq!(
            shell.ok(&format!("{} get /blue/owner --print-value-only", ctl_of(owner))).await.trim(),
            owner
        );
        for (other, _) in ways_to_end[..count].iter().filter(|(other, _)| *other != owner) {
            for call in ["get /blue/owner", "put /blue/owner other", "lease grant 60"] {
                shell.run(&format!("{} {call}", ctl_of(other))).await.assert_failure("permission denied");
            }
        }
    };

    let mut revisions = Vec::new();
    for (index, (owner, end_of_former)) in ways_to_end.into_iter().enumerate() {
        shell.ok(&format!("{end_of_former}\npintle ctl tenant add blue --cert-dir {owner}")).await;
        let put = shell.run(&format!("{} put /blue/owner {owner} -w json", ctl_of(owner))).await;
        revisions.push(crate::support::json_output(put)["header"]["revision"].clone());
        assert_owner(owner, index + 1).await;
    }

    // A renewal, and the restore of a removed tenant, keep its certificates.
    shell.ok("pintle ctl tenant add blue --cert-dir renewed; pintle ctl tenant remove blue --yes").await;
    let restore =
        |index: usize| format!("pintle ctl tenant restore blue --to-revision {} --yes", revisions[index]);
    shell.until(&restore(3)).await;
    shell.ok(&format!("{} get /blue/owner", ctl_of("renewed"))).await;
    assert_owner("fourth", 4).await;

    for index in [1, 0] {
        shell.ok(&format!("{} --from-earlier-tenant", restore(index))).await;
        assert_owner(ways_to_end[index].0, 4).await;
    }
}

/// The tenant is restored while its removal waits at the question.
async fn overtake_a_removal(shell: &Shell) {
    let put = crate::support::json_output(shell.run("pintle ctl put /blue/restored 1 -w json").await);
    let restore = format!("pintle ctl tenant restore blue --to-revision {} --yes", put["header"]["revision"]);
    shell.until(&restore).await;

    let script = format!(
        "rm -f asked
        {{ until grep -qs 'to go on' asked; do sleep 0.1; done; {restore} >&2; echo blue; }} |
            pintle ctl tenant remove blue 2>asked || {{ cat asked >&2; false; }}"
    );
    shell.run(&script).await.assert_failure("has taken over");
    assert_eq!(shell.ok("pintle ctl get /blue/restored --print-value-only").await, "1\n");
}

/// The tenant is removed while `tenant add` waits for the key of the CA, which it reads after its checks.
async fn overtake_a_change_of_the_limit(shell: &Shell) {
    let script = "mkfifo slow.key
        { pintle ctl tenant remove blue --yes >&2; cat ca.key; } > slow.key &
        pintle ctl tenant add blue --limit 1MB --issuer-key slow.key";
    shell.run(script).await.assert_failure("has taken over");
    assert!(!shell.ok("pintle ctl tenant list").await.contains("blue"));
}

/// The events of the last deletions have the previous values, so the revision before the record must be hidden, too.
async fn removed_values_stay_hidden(shell: &Shell) {
    let record =
        crate::support::json_output(shell.run("pintle ctl get pintle/tenants/removed/blue -w json").await);
    let revision = record["kvs"][0]["mod_revision"].as_u64().unwrap();
    assert_eq!(shell.ok(&format!("pintle ctl get /blue/ --prefix --rev {revision}")).await, "");

    shell.ok("pintle ctl role grant-permission green read /blue/ --prefix").await;
    let read = format!(
        "pintle ctl --cert tenant-green.crt --key tenant-green.key get /blue/ --prefix --rev {}",
        revision - 1
    );
    shell.run(&read).await.assert_failure("compacted");
    shell.ok("pintle ctl role revoke-permission green /blue/ --prefix").await;
}

/// The name goes to another tenant while a command waits at its question.
async fn spare_the_next_owner(shell: &Shell, command: &str) {
    let script = format!(
        "rm -f asked
        {{
            until grep -qs 'to go on' asked; do sleep 0.1; done
            {{ pintle ctl tenant remove blue --yes; pintle ctl tenant add blue; pintle ctl put /blue/new 1; }} >&2
            echo blue
        }} | pintle ctl tenant {command} 2>asked || {{ cat asked >&2; false; }}"
    );
    shell.run(&script).await.assert_failure("may have another owner");

    let keys = "pintle ctl --cert tenant-blue.crt --key tenant-blue.key get /blue/ --prefix --keys-only";
    assert_eq!(shell.ok(keys).await.trim(), "/blue/new");
}

/// The tenant's API server keeps running, and never gets access to an empty prefix.
async fn remove_by_mistake(shell: &Shell, remove: &str) {
    let response = crate::support::json_output(shell.run("pintle ctl get / -w json").await);
    shell.ok(&format!("{remove} --yes; ! blue get configmap hello")).await;
    shell
        .run("pintle ctl tenant add blue --no-certificate --cert-dir other")
        .await
        .assert_failure("still connected");

    shell
        .until(&format!(
            "pintle ctl tenant restore blue --to-revision {} --yes",
            response["header"]["revision"]
        ))
        .await;
    shell.until("blue get configmap hello").await;
    assert_eq!(shell.ok("pintle ctl tenant list").await.matches("500 MB   prefix").count(), 2);
}

async fn restore_both(shell: &Shell) {
    let lease = shell.ok("pintle ctl lease grant 3600").await;
    let lease = lease.split(' ').nth(1).unwrap();
    let put = shell.run(&format!("pintle ctl put /blue/leased value --lease {lease} -w json")).await;
    let revision = &crate::support::json_output(put)["header"]["revision"];
    shell.ok(&format!("pintle ctl lease revoke {lease}")).await;
    shell
        .ok("for name in blue green; do $name delete configmap hello; $name create configmap later; done")
        .await;

    let [restore] = code_blocks(PAGE, "Restore one tenant");
    let restore = replace(&restore, "--to-time '10m ago'", &format!("--to-revision {revision} --yes"));
    // It fails until the archive has the revision.
    shell.until(&restore).await;
    assert!(shell.ok("pintle ctl get /blue/leased -w json").await.contains(r#""lease":"#));
    shell.ok("green get configmap later").await;

    // This is what an interrupted restore leaves.
    shell.ok("pintle ctl role revoke-permission green /green/ --prefix").await;
    shell.run("pintle ctl tenant add green").await.assert_failure("as during a restore");
    shell.ok(&replace(&restore, "blue", "green")).await;

    for name in ["blue", "green"] {
        let cached = format!("{name} get --raw '/api/v1/namespaces/default/configmaps?resourceVersion=0'");
        shell.until(&format!("{cached} | grep hello | grep -v later")).await;
        shell.until(&format!("{name} create configmap later")).await;
    }
}

#[tokio::test]
async fn open_peer_urls_and_wide_roles_are_reported() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    for line in
        ["user add root:secret", "role add a", r"role grant-permission a readwrite /a/ \0", "auth enable"]
    {
        plan.ctl(line).await.assert_success();
    }

    let add = "--user root --password secret tenant add a --no-certificate";
    plan.ctl(add).await.assert_failure("could read all keys through the peer URLs");
    plan.ctl(&format!("{add} --allow-open-peer-urls")).await.assert_failure("set --adopt");
    let added = plan.ctl(&format!("{add} --allow-open-peer-urls --adopt")).await;
    assert!(added.stderr.contains("has permissions besides /a/"), "{added:#?}");

    let ranges = "\t[/a/, \\0)\n\t[/a/, /a0) (prefix /a/)\n";
    let details = plan.ctl("--user root:secret user get a --detail").await.assert_success();
    assert_eq!(details, format!("User: a\n\nRole a\nKV Read:\n{ranges}KV Write:\n{ranges}"));
}

#[tokio::test]
async fn authentication_stays_off_if_nobody_could_be_root() {
    let directory = Directory::new();
    let (plan, _member) = start_single(&directory).await;
    plan.ctl("user add root --no-password").await.assert_success();
    plan.ctl("auth enable").await.assert_failure("nobody could be root");
    plan.ctl("put key value").await.assert_success();
}

mod long {
    use super::*;

    #[tokio::test]
    async fn manual_leads_to_two_tenants_that_are_limited_restored_and_removed() {
        if !ControlPlane::is_installed() || !Kubectl::is_installed().await {
            return;
        }
        if Command::new("openssl").arg("version").output().is_err() {
            return pintle_tests::skip("install openssl");
        }

        let [certificates, storage] = code_blocks(PAGE, "1. Start the storage");
        let [variables, enable, archiver] = code_blocks(PAGE, "2. Enable authentication");
        let [add] = code_blocks(PAGE, "3. Add the tenants");
        let [credentials, blue, green, kubectls, create] = code_blocks(PAGE, "4. Start the API servers");
        let definitions = format!("{variables}\n{kubectls}");
        let shell = Shell { directory: Directory::new(), ports: free_ports(4).unwrap(), definitions };

        shell.ok(&certificates).await;
        let _storage = shell.start(&format!("{storage} --disk-reserve-bytes=0"), "storage.log");
        shell.until("pintle ctl member list | grep 127.0.0.1:2379").await;
        let _archiver =
            shell.start(&format!("{archiver} --interval=200ms --dial-timeout=60s"), "archiver.log");
        shell.until("pintle ctl archive status").await;
        shell.ok("pintle ctl put open value").await;
        shell.run(&add).await.assert_failure("authentication is disabled");
        assert_eq!(shell.ok(&enable).await, "User root created\nAuthentication Enabled\n");
        for name in ["root", "storage"] {
            shell.run(&format!("pintle ctl tenant add {name}")).await.assert_failure("choose another name");
        }

        shell.ok(&format!("{add}\n{credentials}")).await;
        let [blue, _green] = [shell.start(&blue, "blue.log"), shell.start(&green, "green.log")];
        shell
            .until("for name in green blue; do $name get --raw /readyz; $name get namespace default; done")
            .await;
        assert_eq!(shell.ok(&create).await.matches("500 MB   prefix").count(), 2);
        let last_command = "pintle ctl get pintle/tenants/command/blue -w fields | grep ModRevision";
        let before = shell.ok(last_command).await;
        shell.ok(&add).await;
        assert_eq!(shell.ok(last_command).await, before, "a command without changes must not stop others");
        let as_blue = "pintle ctl --cert tenant-blue.crt --key tenant-blue.key";
        shell.run(&format!("{as_blue} get /green/ --prefix")).await.assert_failure("permission denied");

        let [exceed, raise] = code_blocks(PAGE, "Limits");
        shell.run(&exceed).await.assert_failure("database space exceeded");
        shell.ok(&format!("blue get configmap hello; green create configmap more; {raise}")).await;

        restore_both(&shell).await;
        // All of storage stays closed, even at a moment before it had users.
        let restore =
            "pintle ctl snapshot restore --from archive --to-revision 1 --data-dir $(mktemp -d -p .)";
        shell.until(&format!("{restore} 2>&1 | grep 'enabled (users: 3, roles: 3, tenants: 2)'")).await;

        let [remove] = code_blocks(PAGE, "Remove a tenant");
        remove_by_mistake(&shell, &remove).await;
        drop(blue);
        shell.run(&remove).await.assert_failure("not confirmed");
        shell.ok(&format!("echo blue | {remove}; green create configmap last")).await;
        assert_eq!(shell.ok("pintle ctl get /blue/ --prefix; pintle ctl user list").await, "green\nroot\n");
        removed_values_stay_hidden(&shell).await;
        shell.ok("pintle ctl tenant add blue").await;
        let earlier = "pintle ctl tenant restore blue --to-revision 100 --yes";
        shell.run(earlier).await.assert_failure("--from-earlier-tenant");
        shell.until(&format!("{restore} 2>&1 | grep 'blue was added after that moment'")).await;
        shell.run(&format!("{as_blue} get /blue/ --prefix --rev 100")).await.assert_failure("compacted");

        spare_the_next_owner(&shell, "remove blue").await;
        spare_the_next_owner(&shell, "restore blue --to-revision 100 --from-earlier-tenant").await;
        overtake_a_removal(&shell).await;
        overtake_a_change_of_the_limit(&shell).await;

        let with_peer_ca =
            shell.run("pintle ctl tenant add green --issuer peer-ca.crt --cert-dir other").await;
        assert!(with_peer_ca.stderr.contains("CA for peers"), "{with_peer_ca:#?}");
    }
}
