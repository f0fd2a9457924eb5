//! Debian package: contents, lint, installation and removal in a directory of its own.

use super::{build_packages, can_package, is_root};
use crate::support::run;
use pintle_tests::Directory;
use pintle_tests::program::exists;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Packages `echo` in place of the server, since compressing that takes seconds. Returns none, and prints `SKIPPED`,
/// if this machine builds no packages.
async fn package(directory: &Directory) -> Option<PathBuf> {
    if !can_package().await {
        return None;
    }

    build_packages("package", "/bin/echo", directory).await;
    let mut files = fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().path());
    Some(files.find(|path| path.extension().is_some_and(|extension| extension == "deb")).unwrap())
}

#[tokio::test]
async fn package_has_all_files_and_no_lint() {
    let directory = Directory::new();
    let Some(package) = package(&directory).await else { return };

    let contents = run("dpkg-deb", &["--contents", package.to_str().unwrap()]).await.assert_success();
    for file in [
        "./usr/bin/pintle",
        "./usr/bin/pintle-chaos",
        "./usr/bin/pintle-load",
        "./lib/systemd/system/pintle-storage.service",
        "./etc/pintle/storage.env",
        "./usr/share/doc/pintle/CHANGELOG.md.gz",
        "./usr/share/doc/pintle/SECURITY.md.gz",
        "./usr/share/pintle/monitoring/dashboard.json",
        "./usr/share/pintle/monitoring/prometheus.yml",
        "./usr/share/pintle/monitoring/rules.yaml",
    ] {
        let line = contents.lines().find(|line| line.ends_with(file));
        let line = line.unwrap_or_else(|| panic!("no {file}: {contents}"));
        assert!(line.contains("root/root") || line.contains("0/0"), "{line}");
    }

    assert_has_the_completions_that_its_server_prints(&package, &directory).await;

    if !exists("lintian") {
        pintle_tests::skip("install lintian");
        return;
    }

    let words = ["--allow-root", "--fail-on=error,warning", package.to_str().unwrap()];
    let ended = run("lintian", &words).await;
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), ""), "{ended:#?}");
}

async fn assert_has_the_completions_that_its_server_prints(package: &Path, directory: &Directory) {
    let root = directory.path().join("root");
    run("dpkg-deb", &["--extract", package.to_str().unwrap(), root.to_str().unwrap()]).await.assert_success();

    for (file, printed) in [
        ("usr/share/bash-completion/completions/pintle", "completion bash\n"),
        ("usr/share/fish/vendor_completions.d/pintle.fish", "completion fish\n"),
        ("usr/share/zsh/vendor-completions/_pintle", "completion zsh\n"),
    ] {
        assert_eq!(fs::read_to_string(root.join(file)).unwrap(), printed);
    }
}

/// Runs dpkg with another directory in place of `/`. Scripts run outside of it, because it has no shell.
/// Returns the warnings.
async fn dpkg(root: &Path, words: &[&str]) -> String {
    let root = format!("--root={}", root.display());
    let options = [root.as_str(), "--force-script-chrootless", "--force-depends", "--force-confold"];
    let ended = run("dpkg", &[&options[..], words].concat()).await;
    assert_eq!(ended.code, Some(0), "{ended:#?}");
    ended.stdout + &ended.stderr
}

#[tokio::test]
async fn package_is_installed_disabled_and_removal_keeps_data() {
    let directory = Directory::new();
    let Some(package) = package(&directory).await else { return };
    if !is_root().await {
        return;
    }

    let root = directory.path().join("root");
    for needed in ["var/lib/dpkg/info", "var/lib/dpkg/updates", "etc"] {
        fs::create_dir_all(root.join(needed)).unwrap();
    }
    fs::write(root.join("var/lib/dpkg/status"), "").unwrap();

    let output = dpkg(&root, &["--install", package.to_str().unwrap()]).await;
    assert!(output.contains("deleted Secrets stay"), "{output}");
    assert!(fs::read_to_string(root.join("etc/passwd")).unwrap().contains("pintle:"));
    assert_eq!(root.join("etc/pintle/pki").metadata().unwrap().permissions().mode() & 0o7777, 0o750);
    assert!(!root.join("etc/systemd/system/multi-user.target.wants").exists(), "a unit is enabled");

    let settings = root.join("etc/pintle/storage.env");
    upgrade_announces_new_history_and_edits_no_file(&root, &package).await;
    let data = root.join("var/lib/pintle/storage");
    fs::write(&settings, "ETCD_NAME=changed\n").unwrap();
    fs::create_dir_all(&data).unwrap();
    fs::write(data.join("member.json"), "{}").unwrap();
    dpkg(&root, &["--install", package.to_str().unwrap()]).await;
    assert_eq!(fs::read_to_string(&settings).unwrap(), "ETCD_NAME=changed\n");

    dpkg(&root, &["--remove", "pintle"]).await;
    assert!(!root.join("usr/bin/pintle").exists() && settings.exists());
    dpkg(&root, &["--purge", "pintle"]).await;
    assert!(!settings.exists() && data.join("member.json").exists());
}

async fn upgrade_announces_new_history_and_edits_no_file(root: &Path, package: &Path) {
    let install = ["--install", package.to_str().unwrap()];
    let settings = || fs::read_to_string(root.join("etc/pintle/storage.env")).unwrap();
    let before = settings();
    assert!(!dpkg(root, &install).await.contains("deleted Secrets stay"));

    let status = root.join("var/lib/dpkg/status");
    let earlier = fs::read_to_string(&status)
        .unwrap()
        .replace(concat!("Version: ", env!("CARGO_PKG_VERSION")), "Version: 0.3.0");
    fs::write(&status, &earlier).unwrap();
    assert!(dpkg(root, &install).await.contains("deleted Secrets stay"));
    assert_eq!(settings(), before);
}
