//! Files in `deploy/` and packages: each way to install the servers, with their own files and flags.

mod compose;
mod debian;
mod image;
mod init;
mod kubeadm;
mod licenses;
mod machine;
mod notifications;
mod systemd;

use crate::support::{deploy, run};
use pintle_tests::{Directory, xtask};
use std::path::Path;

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

/// Runs `cargo xtask COMMAND` with `binary` as the server, and with small tools.
async fn build_packages(command: &str, binary: &str, output: &Directory) {
    let tools = small_tools(output);
    let output = output.path().to_str().unwrap();
    run(xtask(), &[command, "--binary", binary, &tools, "--output", output]).await.assert_success();
}

/// Text of a file in `deploy/`.
fn read(name: &str) -> String {
    std::fs::read_to_string(deploy(name)).unwrap()
}

/// Whether this machine has the licences that go into packages; prints `SKIPPED` if not.
pub(crate) async fn can_package() -> bool {
    let sysroot = run("rustc", &["--print", "sysroot"]).await.assert_success();
    let notices = Path::new(sysroot.trim_end()).join("share/doc/rust/COPYRIGHT-library.html");

    let can_package = notices.exists() && Path::new("/usr/share/doc/ca-certificates/copyright").exists();
    if !can_package {
        pintle_tests::skip("build packages on Debian or Ubuntu, with ca-certificates and Rust from rustup");
    }
    can_package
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
        let output = run(pintle_tests::pintle(), &[command, "--version"]).await.assert_success();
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
        let image = format!("pintle:{tag}\n");
        assert!(read(file).contains(&image), "{file} does not name the image {image}");
    }
}
