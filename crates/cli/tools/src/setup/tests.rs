//! The files of both commands, below a directory that stands for a machine. `cargo cluster install` tests the services.

use super::bundle::Bundle;
use super::init::{self, InitArgs};
use super::install;
use super::layout::{OF_MACHINE, PERMANENT};
use clap::{Args, Command, FromArgMatches};
use pintle_command::clock;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use time::{Duration, OffsetDateTime};

const HOSTS: &str = "10.0.0.1 10.0.0.2 10.0.0.3";

struct Site {
    root: TempDir,
    now: OffsetDateTime,
}

impl Site {
    fn empty() -> Site {
        Site { root: TempDir::new().unwrap(), now: clock::now() }
    }

    fn installed() -> Site {
        let site = Site::empty();
        site.init(HOSTS).unwrap();
        site.install(&site.bundle("10.0.0.1")).unwrap();
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn edit(&self, name: &str, old: &str, new: &str) {
        assert!(self.read(name).contains(old), "{name} lacks {old}");
        fs::write(self.path(name), self.read(name).replace(old, new)).unwrap();
    }

    /// Returns the warnings.
    fn init(&self, line: &str) -> Result<String, String> {
        let line = format!("init --directory {} {line}", self.path("cluster").display());
        let matches =
            InitArgs::augment_args(Command::new("init")).try_get_matches_from(line.split_whitespace());
        let args = InitArgs::from_arg_matches(&matches.map_err(|error| error.to_string())?).unwrap();

        let plan = init::Plan::make(&args, self.now).map_err(|failure| failure.to_string())?;
        plan.changes.apply(0o700, None).unwrap();
        Ok(plan.changes.warnings.join("\n"))
    }

    fn bundle(&self, host: &str) -> Bundle {
        Bundle::decode(&self.read(&format!("cluster/bundles/{host}.bundle"))).unwrap()
    }

    /// Returns the warnings.
    fn install(&self, bundle: &Bundle) -> Result<String, String> {
        let plan = install::Plan::make(bundle, self.root.path(), self.now.unix_timestamp());
        let plan = plan.map_err(|failure| failure.to_string())?;
        plan.changes.apply(0o755, None).unwrap();
        plan.record.apply(0o755, None).unwrap();
        Ok(plan.changes.warnings.join("\n"))
    }

    /// Both commands. Returns the warnings of the second.
    fn update(&self, line: &str) -> String {
        assert_eq!(self.init(line).unwrap(), "");
        self.install(&self.bundle("10.0.0.1")).unwrap()
    }
}

fn files_in(directory: &Path) -> BTreeMap<PathBuf, String> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.insert(path.clone(), fs::read_to_string(path).unwrap());
        }
    }
    files
}

#[track_caller]
fn assert_refused(outcome: Result<String, String>, reason: &str) {
    assert!(outcome.as_ref().is_err_and(|error| error.contains(reason)), "expected {reason:?}: {outcome:?}");
}

#[test]
fn repeated_runs_change_nothing() {
    let mut site = Site::installed();
    let before = files_in(site.root.path());
    site.now += Duration::days(300);

    for line in ["", HOSTS, "10.0.0.3 10.0.0.1 10.0.0.2"] {
        assert_eq!(site.update(line), "");
        assert!(files_in(site.root.path()) == before, "{line}");
    }
}

#[test]
fn machines_share_only_the_key_for_tokens() {
    let site = Site::installed();
    let mut others = BTreeSet::from_iter(files_in(&site.path("cluster/pki")).into_values());
    others.extend(site.bundle("10.0.0.2").files.into_values());

    let own = site.bundle("10.0.0.1").files;
    let shared = own.iter().filter(|(_, text)| text.contains("PRIVATE KEY") && others.contains(*text));
    assert_eq!(Vec::from_iter(shared.map(|(name, _)| name)), ["pki/sa.key"]);

    for (path, text) in files_in(site.root.path()) {
        let is_secret = ["PRIVATE KEY", "secret:", "key-data"].iter().any(|mark| text.contains(mark));
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o004 == 0, is_secret, "{path:?}");
    }
}

#[test]
fn renewal_replaces_each_certificate_and_nothing_permanent() {
    let mut site = Site::installed();
    site.edit("cluster/admin.conf", "    user: admin", "    namespace: shop\n    user: admin");

    for (days, line) in [(0, "--renew"), (340, ""), (400, "")] {
        let before = files_in(site.root.path());
        site.now += Duration::days(days);
        assert_eq!(site.update(line), "");

        let has_changed = |name: String| before[&site.path(&name)] != site.read(&name);
        assert!(
            OF_MACHINE
                .iter()
                .flat_map(|pair| pair.files())
                .all(|name| has_changed(format!("etc/pintle/{name}")))
        );
        assert!(
            !PERMANENT
                .iter()
                .any(|name| has_changed(format!("etc/pintle/{name}"))
                    || has_changed(format!("cluster/{name}")))
        );
        assert!(
            has_changed("cluster/admin.conf".to_owned())
                && site.read("cluster/admin.conf").contains("namespace: shop")
        );
    }
}

#[test]
fn edit_of_any_file_outlasts_later_bundles() {
    let site = Site::installed();
    let mut files = files_in(&site.path("etc"));
    files.remove(&site.path("etc/pintle/installed"));

    for (path, text) in &files {
        fs::write(path, format!("# mine\n{text}")).unwrap();
    }
    site.edit("etc/pintle/apiserver.env", "--controllers=false", "--controllers=0");

    let warnings = site.update("--renew --remove 10.0.0.3 --add 10.0.0.4 --controllers");
    for expected in
        ["would otherwise have got --controllers=true", "peer.crt is NOT RENEWED", "encryption.yaml stays"]
    {
        assert!(warnings.contains(expected), "{warnings}");
    }
    site.update("--renew");

    for path in files.keys() {
        assert!(fs::read_to_string(path).unwrap().starts_with("# mine\n"), "{path:?}");
    }
    let flags = site.read("etc/pintle/apiserver.env");
    assert!(
        flags.contains("--controllers=0") && flags.contains("10.0.0.2:2379,https://10.0.0.4:2379 \\\n"),
        "{flags}"
    );
    assert!(site.read("etc/pintle/storage.env").contains("STATE=existing"));
}

#[test]
fn other_machines_for_a_restore_keep_the_cluster_and_found_no_empty_one() {
    let site = Site::installed();
    assert_eq!(site.update("--set-machines 10.0.0.1 10.0.0.4 10.0.0.5"), "");
    for settings in [&site.read("etc/pintle/storage.env"), &site.bundle("10.0.0.5").files["storage.env"]] {
        assert!(settings.contains("STATE=existing") && settings.contains(",10.0.0.4="), "{settings}");
    }
    assert_refused(Site::empty().init("--set-machines 10.0.0.1"), "no cluster.json");
}

#[test]
fn lost_key_is_never_made_again() {
    let site = Site::installed();
    for name in
        PERMANENT.iter().chain(&["pki/ca.key", "pki/etcd/ca.key", "pki/front-proxy-ca.key", "cluster.json"])
    {
        let path = site.path(&format!("cluster/{name}"));
        fs::rename(&path, site.path("aside")).unwrap();
        assert_refused(site.init(HOSTS), name);

        fs::write(&path, "").unwrap();
        assert_refused(site.init(HOSTS), name);
        fs::rename(site.path("aside"), path).unwrap();
    }
}

#[test]
fn wrong_machines_are_refused() {
    for (line, reason) in [
        ("", "no cluster.json"),
        ("a.test A.test.", "named twice"),
        ("fd00::1 [fd00:0::1]", "named twice"),
        ("10.0.0.1 127.0.0.1", "can't reach"),
        ("10.0.0.1 fd00::1", "IP families"),
        ("10.0.0.256", "expected one IP address"),
        ("../a", "expected one IP address"),
        ("10.0.0.1,10.0.0.2", "expected one IP address"),
        ("10.100.0.1", "within the range"),
        ("0.0.0.0", "can't connect"),
        ("10.0.0.1 --service-cluster-ip-range 255.255.255.255/32", "at least 8"),
    ] {
        assert_refused(Site::empty().init(line), reason);
    }

    let site = Site::installed();
    assert_refused(site.init("10.0.0.1 10.0.0.2"), "--add and --remove");
    assert_refused(site.init("--remove 10.0.0.9"), "is unknown");
    assert_refused(site.init("--remove 10.0.0.1 --add 10.0.0.1"), "named twice");
}

#[test]
fn wrong_bundles_are_refused() {
    let mut site = Site::installed();
    let first = site.bundle("10.0.0.1");
    site.update("--renew");
    let foreign = Site::installed().bundle("10.0.0.1");

    assert_refused(site.install(&first), "older");
    assert_refused(site.install(&site.bundle("10.0.0.2")), "installed as 10.0.0.1");
    assert_refused(site.install(&foreign), "another cluster");
    assert_refused(
        site.install(&Bundle { files: foreign.files.clone(), ..site.bundle("10.0.0.1") }),
        "a CA that is not in",
    );

    site.now += Duration::days(366);
    assert_refused(site.install(&site.bundle("10.0.0.1")), "check the clocks");
    fs::remove_file(site.path("etc/pintle/installed")).unwrap();
    assert_refused(site.install(&foreign), "is not from `pintle install`");
}

#[test]
fn damage_anywhere_in_a_bundle_is_noticed() {
    let mut bundle = Site::installed().bundle("10.0.0.1");
    let text = bundle.encode();
    for position in 0..text.trim_end().len() {
        assert!(Bundle::decode(&text[..position]).is_err(), "cut at {position}");
        assert!(
            Bundle::decode(&format!("{}~{}", &text[..position], &text[position + 1..])).is_err(),
            "changed at {position}"
        );
    }

    bundle.files.insert("../passwd".to_owned(), String::new());
    assert!(Bundle::decode(&bundle.encode()).is_err());
}

#[test]
fn only_the_first_installation_consents_to_replacing_a_member() {
    let site = Site::installed();
    let consent = site.path("var/lib/pintle/storage/replace-lost-member");
    assert_eq!(fs::read(&consent).unwrap(), b"");

    // The member has its ID, and then its volume is not mounted.
    fs::remove_file(&consent).unwrap();
    site.update("");
    assert!(!consent.exists());
}
