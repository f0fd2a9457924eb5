//! Container image: the OCI layout, and its program with nothing but the files of the image.

use super::{TOOLS, build_packages, can_package, is_root};
use crate::support::run;
use pintle_meta::value::parse;
use pintle_meta::{KubernetesVersion, Value};
use pintle_testkit::eventually;
use pintle_testkit::process::Process;
use pintle_tests::{Directory, pintle};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Descriptor of a blob: its path is its checksum, which is compared.
async fn blob(layout: &Path, descriptor: &Value) -> PathBuf {
    let digest = descriptor.text_at(&["digest"]).strip_prefix("sha256:").unwrap();
    let path = layout.join("blobs/sha256").join(digest);

    let sum = run("sha256sum", &[path.to_str().unwrap()]).await.assert_success();
    assert!(sum.starts_with(digest), "{sum}");
    let size = i64::try_from(path.metadata().unwrap().len()).unwrap();
    assert_eq!(descriptor.get("size").and_then(Value::as_int), Some(size));
    path
}

fn json(path: &Path) -> Value {
    parse(&std::fs::read(path).unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn program_runs_with_the_files_of_the_image_only() {
    if !can_package().await {
        return;
    }

    let directory = Directory::new();
    build_packages("image", pintle().to_str().unwrap(), &directory).await;

    let layout = directory.path().join("image");
    assert_eq!(json(&layout.join("oci-layout")).text_at(&["imageLayoutVersion"]), "1.0.0");
    let index = json(&layout.join("index.json"));
    let manifests = index.items_at(&["manifests"]);
    let [apiserver, etcd] = super::kubeadm_tags().await;
    let names = manifests.iter().map(|entry| entry.text_at(&["annotations", "io.containerd.image.name"]));
    let mut tags = vec![env!("CARGO_PKG_VERSION").to_owned(), etcd];
    let of_version =
        |version: KubernetesVersion| format!("{}_pintle.{}", version.release(), env!("CARGO_PKG_VERSION"));
    tags.extend(KubernetesVersion::served().map(of_version));
    assert!(tags.contains(&apiserver), "{apiserver}");
    let expected = tags.iter().map(|tag| format!("docker.io/library/pintle:{tag}"));
    assert_eq!(names.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    assert_eq!(manifests[0].get("digest"), manifests[1].get("digest"));

    for (entry, version) in manifests[2..].iter().zip(KubernetesVersion::served()) {
        let manifest = json(&blob(&layout, entry).await);
        let config = json(&blob(&layout, &manifest["config"]).await);
        let variable = config.texts_at(&["config", "Env"]).last().unwrap();

        let printed = run("env", &[variable, pintle().to_str().unwrap(), "apiserver", "--version"]).await;
        assert_eq!(printed.assert_success(), format!("Kubernetes {}\n", version.release()));
    }

    let manifest = json(&blob(&layout, &manifests[0]).await);
    let config = json(&blob(&layout, manifest.get("config").unwrap()).await);
    assert_eq!(config.text_at(&["config", "User"]), "65532:65532");
    let layer = blob(&layout, &manifest.items_at(&["layers"])[0]).await;

    if !is_root().await {
        return;
    }

    let root = directory.path().join("root");
    std::fs::create_dir(&root).unwrap();
    let root = root.to_str().unwrap();
    let layer = layer.to_str().unwrap();
    let extract = ["--extract", "--same-owner", "--same-permissions", "--directory", root, "--file", layer];
    run("tar", &extract).await.assert_success();
    assert!(!Path::new(root).join("bin/sh").exists());

    let user = ["--userspec=65532:65532", root];
    let version =
        async |program: &str| run("chroot", &[user[0], root, program, "--version"]).await.assert_success();
    assert_eq!(version("/usr/bin/kube-apiserver").await, "Kubernetes v1.36.2\n");
    assert!(version("/usr/bin/etcd").await.starts_with("etcd Version: 3.6."));
    assert!(version("/usr/bin/pintle").await.starts_with("pintle "));
    for name in TOOLS {
        version(name).await;
    }

    let mut server = Command::new("chroot");
    server.args(user).args(["/usr/bin/pintle", "apiserver", "--embedded-storage=/var/lib/pintle/storage"]);
    server.args(["--cert-dir=/var/lib/pintle/pki", "--bind-address=127.0.0.1", "--secure-port=0"]);
    server.args(["--advertise-address=127.0.0.1", "--authorization-mode=RBAC"]);
    let server = Process::spawn(server, directory.path().join("server.log"));
    eventually!(server.log().contains("serving address=")).await;
    server.stop().await;
}

/// A small program is packaged twice, since compressing the server takes seconds.
#[tokio::test]
async fn packages_are_reproducible() {
    if !can_package().await {
        return;
    }

    let first = Directory::new();
    let second = Directory::new();
    build_packages("package", "/bin/true", &first).await;
    build_packages("package", "/bin/true", &second).await;

    let sums = |directory: &Directory| std::fs::read_to_string(directory.path().join("SHA256SUMS")).unwrap();
    assert_eq!(sums(&first).lines().count(), 4);
    assert_eq!(sums(&first), sums(&second));
    let check = "cd \"$0\" && sha256sum --check --quiet SHA256SUMS";
    run("sh", &["-c", check, first.path().to_str().unwrap()]).await.assert_success();

    let list = "tar --list --file \"$0\"/pintle-*-linux-*.tar.gz";
    let files = run("sh", &["-c", list, first.path().to_str().unwrap()]).await.assert_success();
    assert!(TOOLS.iter().all(|name| files.contains(&format!("/bin/{name}\n"))), "{files}");
}
