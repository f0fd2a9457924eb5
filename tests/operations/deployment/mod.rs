//! Files in `deploy/` and packages: each way to install the servers, with their own files and flags.

mod compose;
mod debian;
mod image;
mod kubeadm;
mod licenses;
mod machine;
mod notifications;
mod systemd;

use pintle_tests::Directory;
use pintle_tests::program::{self, Ended};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::process::Command;

/// Programs that are packaged besides the server.
const TOOLS: [&str; 2] = ["pintle-chaos", "pintle-load"];

/// Writes a small program under the name of each tool, since compressing the real ones takes seconds. Returns the
/// flag that packages them.
fn small_tools(directory: &Directory) -> String {
    for name in TOOLS {
        std::fs::copy("/bin/true", directory.path().join(name)).unwrap();
    }
    format!("--tools={}", directory.path().display())
}

/// Path of a file in `deploy/`.
fn deploy(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("deploy").join(name)
}

/// Text of a file in `deploy/`.
fn read(name: &str) -> String {
    std::fs::read_to_string(deploy(name)).unwrap()
}

/// Runs a program with these arguments to its end.
async fn run(program: impl AsRef<Path>, words: &[&str]) -> Ended {
    let mut command = Command::new(program.as_ref());
    // Packages would take the time of the last commit, which sources without their history lack.
    command.args(words).env("SOURCE_DATE_EPOCH", "1800000000");
    // An unoptimized build needs minutes to compress the server on a busy machine.
    program::run(command, "", Duration::from_secs(600)).await
}

/// Runs a program that must succeed, and returns its standard output.
#[track_caller]
fn succeeds(ended: Ended) -> String {
    assert_eq!(ended.code, Some(0), "{ended:#?}");
    ended.stdout
}

/// Whether openssl, which `certificates.sh` runs, is installed; prints `SKIPPED` if not.
fn has_openssl() -> bool {
    let is_installed = std::process::Command::new("openssl").arg("version").output().is_ok();
    if !is_installed {
        pintle_tests::skip("install openssl");
    }
    is_installed
}

/// Whether this machine has the licences that go into packages; prints `SKIPPED` if not.
pub(crate) async fn can_package() -> bool {
    let sysroot = succeeds(run("rustc", &["--print", "sysroot"]).await);
    let notices = Path::new(sysroot.trim_end()).join("share/doc/rust/COPYRIGHT-library.html");

    let can_package = notices.exists() && Path::new("/usr/share/doc/ca-certificates/copyright").exists();
    if !can_package {
        pintle_tests::skip("build packages on Debian or Ubuntu, with ca-certificates and Rust from rustup");
        return false;
    }

    // The tests are built without jemalloc, so its crates may not have been downloaded.
    let has_crates = run(env!("CARGO"), &["fetch", "--locked", "--target=host-tuple"]).await.code == Some(0);
    if !has_crates {
        pintle_tests::skip("run `cargo fetch`, which needs the network");
    }
    has_crates
}

/// Whether the test runs as root; prints `SKIPPED` if not.
async fn is_root() -> bool {
    let is_root = run("id", &["-u"]).await.stdout.trim() == "0";
    if !is_root {
        pintle_tests::skip("run as root, who can use chroot and install packages");
    }
    is_root
}

/// Tags under which kubeadm reads the versions of kube-apiserver and etcd from the image. It takes what follows
/// the underscore for build metadata; after a hyphen, the version would be a pre-release.
async fn kubeadm_tags() -> [String; 2] {
    let version = async |command| {
        let output = succeeds(run(pintle_tests::pintle(), &[command, "--version"]).await);
        output.lines().next().unwrap().rsplit(' ').next().unwrap().to_owned()
    };
    let suffix = concat!("_pintle.", env!("CARGO_PKG_VERSION"));
    [format!("{}{suffix}", version("apiserver").await), format!("{}-0{suffix}", version("storage").await)]
}

/// Each file names the image of this version.
#[tokio::test]
async fn files_name_the_image_of_this_version() {
    let [apiserver, etcd] = kubeadm_tags().await;
    for (file, tag) in [
        ("compose/compose.yaml", env!("CARGO_PKG_VERSION")),
        ("kubeadm/manifests/etcd.yaml", &etcd),
        ("kubeadm/manifests/kube-apiserver.yaml", &apiserver),
        ("kubeadm/patches/etcd0+strategic.yaml", &etcd),
        ("kubeadm/patches/kube-apiserver0+strategic.yaml", &apiserver),
    ] {
        assert!(
            read(file).contains(&format!("pintle:{tag}\n")),
            "{file} does not name the image pintle:{tag}"
        );
    }
}
