//! Container image without a base image: the programs, their libraries, and the files that they need from a system.
#![allow(clippy::disallowed_methods, reason = "`json!` calls `serde_json::to_value`")]
#![allow(clippy::disallowed_types, reason = "these documents are not on the serving path")]

use super::file_tree::{FileTree, gzip};
use super::release::Release;
use super::system;
use crate::failure::Failure;
use crate::file::{entries, read, read_text, sha256};
use pintle_meta::KubernetesVersion;
use serde_json::{Value, json};
use std::path::Path;

/// User and group of the servers: the number that other minimal images use for `nonroot`.
const USER: u64 = 65532;
/// Names under which the program behaves like kube-apiserver, etcd and etcdctl.
pub(super) const ALIASES: [&str; 3] = ["kube-apiserver", "etcd", "etcdctl"];

const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

/// Names of one image. All images have the same layer.
struct Tags {
    names: Vec<String>,
    /// Kubernetes version that the image selects, unless a flag does.
    selects: Option<KubernetesVersion>,
}

/// Files of the OCI image layout.
///
/// # Errors
/// If a library, a licence or the CA bundle can't be read.
pub(super) fn layout(release: &Release, name: &str, authorities: Authorities) -> Result<FileTree, Failure> {
    let layer = root(release, authorities)?.tar("", release.time);
    let packed = gzip(&layer);
    let layer_checksum = sha256(&layer);
    let layer_descriptor = descriptor(LAYER, &packed);
    let layer_path = path(&packed);

    let mut layout = FileTree::default();
    let mut index_entries = Vec::new();
    let mut docker_entries = Vec::new();
    for Tags { names: tags, selects } in tags(release)? {
        let config = config(release, &layer_checksum, selects).to_string().into_bytes();
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": descriptor(CONFIG, &config),
            "layers": [layer_descriptor],
        });
        let manifest = manifest.to_string().into_bytes();

        index_entries.extend(tags.iter().map(|tag| index_entry(release, &manifest, name, tag)));
        let names: Vec<_> = tags.iter().map(|tag| format!("{name}:{tag}")).collect();
        docker_entries.push(json!({"Config": path(&config), "RepoTags": names, "Layers": [layer_path]}));
        for blob in [config, manifest] {
            layout.file(&path(&blob), 0o644, blob);
        }
    }

    let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": index_entries});
    layout.file("oci-layout", 0o644, r#"{"imageLayoutVersion":"1.0.0"}"#);
    layout.file("index.json", 0o644, index.to_string());
    // Not part of the image layout: `docker load` needs it unless Docker uses containerd's image store.
    layout.file("manifest.json", 0o644, json!(docker_entries).to_string());
    layout.file(&layer_path, 0o644, packed);
    Ok(layout)
}

/// The version of the release, and the tags for kubeadm, which takes the tags of its Pods for the versions of etcd and
/// kube-apiserver. So each Kubernetes version has a tag that selects it.
fn tags(release: &Release) -> Result<Vec<Tags>, Failure> {
    const ETCD_PATCH: &str = "deploy/kubeadm/patches/etcd0+strategic.yaml";
    let patch = read_text(Path::new(ETCD_PATCH))?;

    let image = patch.lines().find_map(|line| line.trim().strip_prefix("image: "));
    let Some((_, etcd_tag)) = image.and_then(|image| image.rsplit_once(':')) else {
        return Err(Failure::Found(format!("{ETCD_PATCH} names no image with a tag")));
    };

    let mut all = vec![Tags { names: vec![release.version.to_owned(), etcd_tag.to_owned()], selects: None }];
    for version in KubernetesVersion::served() {
        let name = format!("{}_pintle.{}", version.release(), release.version);
        all.push(Tags { names: vec![name], selects: Some(version) });
    }
    Ok(all)
}

/// Entry of `index.json`, which has one for each tag.
fn index_entry(release: &Release, manifest: &[u8], name: &str, tag: &str) -> Value {
    let mut entry = descriptor(MANIFEST, manifest);
    entry["platform"] = json!({"architecture": release.architecture, "os": "linux"});
    // containerd reads the whole name, other tools only the tag.
    entry["annotations"] = json!({
        "io.containerd.image.name": qualified(&format!("{name}:{tag}")),
        "org.opencontainers.image.ref.name": tag,
    });
    entry
}

/// Root file system.
fn root(release: &Release, authorities: Authorities) -> Result<FileTree, Failure> {
    let mut root = FileTree::default();
    for program in &release.programs {
        root.file(&format!("usr/bin/{}", program.name), 0o755, program.content.clone());
    }
    for library in &release.libraries {
        root.file(library.to_string_lossy().trim_start_matches('/'), 0o755, read(library)?);
    }
    for alias in ALIASES {
        root.link(&format!("usr/bin/{alias}"), "pintle");
    }
    root.file(BUNDLE.trim_start_matches('/'), 0o644, authorities.bundle()?);

    release.add_licenses(&mut root, "usr/share/doc/pintle/");
    system::add_licenses(&mut root, &release.system_packages)?;

    // Without this file, glibc asks the DNS server before it reads /etc/hosts.
    root.file("etc/nsswitch.conf", 0o644, "hosts: files dns\n");
    let passwd = format!(
        "root:x:0:0:root:/:/sbin/nologin\npintle:x:{USER}:{USER}:Pintle:/var/lib/pintle:/sbin/nologin\n"
    );
    root.file("etc/passwd", 0o644, passwd);
    root.file("etc/group", 0o644, format!("root:x:0:\npintle:x:{USER}:\n"));
    // A new volume takes the owner of the directory at which it is mounted.
    root.directory("var/lib/pintle", 0o700, USER);
    root.directory("tmp", 0o1777, 0);
    Ok(root)
}

fn config(release: &Release, layer: &str, selects: Option<KubernetesVersion>) -> Value {
    // kubeadm replaces the command of the image, but keeps its variables.
    let mut variables = vec!["PATH=/usr/bin".to_owned()];
    if let Some(version) = selects {
        variables.push(format!("{}={version}", KubernetesVersion::VARIABLE));
    }

    json!({
        "created": release.date(),
        "architecture": release.architecture,
        "os": "linux",
        "config": {
            "User": format!("{USER}:{USER}"),
            "Env": variables,
            "Entrypoint": ["/usr/bin/pintle"],
            "WorkingDir": "/var/lib/pintle",
            "Labels": {
                "org.opencontainers.image.title": "pintle",
                "org.opencontainers.image.version": release.version,
                "org.opencontainers.image.licenses": "Apache-2.0",
            },
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{layer}")]},
    })
}

fn descriptor(media_type: &str, blob: &[u8]) -> Value {
    json!({"mediaType": media_type, "digest": format!("sha256:{}", sha256(blob)), "size": blob.len()})
}

/// Path of a blob in the layout.
fn path(blob: &[u8]) -> String {
    format!("blobs/sha256/{}", sha256(blob))
}

/// Name with the registry that Docker and Kubernetes add to short names.
fn qualified(tag: &str) -> String {
    match tag.split_once('/') {
        None => format!("docker.io/library/{tag}"),
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => tag.to_owned(),
        Some(_) => format!("docker.io/{tag}"),
    }
}

/// Path of the CA bundle on this machine, and in the image.
const BUNDLE: &str = "/etc/ssl/certs/ca-certificates.crt";
/// Certificates of the package ca-certificates.
const MOZILLA: &str = "/usr/share/ca-certificates/mozilla";

/// Whom the image trusts when it verifies public servers, such as OpenID Connect issuers.
#[derive(Clone, Copy)]
pub(super) enum Authorities {
    /// Those that this machine trusts, including private ones.
    OfMachine,
    /// Only Mozilla's list, for an image that others run.
    Public,
}

impl Authorities {
    /// The certificates, in PEM.
    ///
    /// # Errors
    /// If they can't be read.
    fn bundle(self) -> Result<Vec<u8>, Failure> {
        match self {
            Authorities::OfMachine => read(Path::new(BUNDLE)),
            Authorities::Public => public_bundle(),
        }
    }
}

fn public_bundle() -> Result<Vec<u8>, Failure> {
    let mut bundle = Vec::new();
    for file in entries(Path::new(MOZILLA))? {
        bundle.extend(read(&file)?.trim_ascii_end());
        bundle.push(b'\n');
    }
    Ok(bundle)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_names_are_qualified_as_by_docker() {
        let cases = [
            ("pintle:1", "docker.io/library/pintle:1"),
            ("team/pintle:1", "docker.io/team/pintle:1"),
            ("localhost/pintle:1", "localhost/pintle:1"),
            ("registry.example.com:5000/pintle:1", "registry.example.com:5000/pintle:1"),
        ];
        for (tag, expected) in cases {
            assert_eq!(qualified(tag), expected);
        }
    }
}
