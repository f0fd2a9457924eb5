//! Container image without a base image: the programs, their libraries, and the files that they need from a system.

use super::file_tree::{FileTree, gzip};
use super::release::Release;
use super::system;
use crate::failure::Failure;
use crate::file::{entries, read, sha256};
use pintle_meta::value::to_json;
use pintle_meta::{KubernetesVersion, Value};
use std::path::Path;

/// User and group of the servers: the number that other minimal images use for `nonroot`.
const USER: u64 = 65532;
/// Names under which the program behaves like kube-apiserver, etcd and etcdctl.
pub(super) const ALIASES: [&str; 3] = ["kube-apiserver", "etcd", "etcdctl"];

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
    let layer_descriptor = Value::from(descriptor(LAYER, &packed));
    let layer_path = path(&packed);

    let mut layout = FileTree::default();
    let mut index_entries = Vec::new();
    let mut docker_entries = Vec::new();
    for Tags { names: tags, selects } in tags(release)? {
        let config = to_json(&config(release, &layer_checksum, selects));
        let manifest = to_json(&Value::from([
            ("schemaVersion", Value::Int(2)),
            ("mediaType", MANIFEST.into()),
            ("config", Value::from(descriptor(CONFIG, &config))),
            ("layers", Value::from_iter([layer_descriptor.clone()])),
        ]));

        index_entries.extend(tags.iter().map(|tag| index_entry(release, &manifest, name, tag)));
        docker_entries.push(Value::from([
            ("Config", path(&config).into()),
            ("RepoTags", tags.iter().map(|tag| Value::from(format!("{name}:{tag}"))).collect()),
            ("Layers", Value::from_iter([Value::from(layer_path.as_str())])),
        ]));
        for blob in [config, manifest] {
            layout.file(&path(&blob), 0o644, blob);
        }
    }

    let index = Value::from([
        ("schemaVersion", Value::Int(2)),
        ("mediaType", "application/vnd.oci.image.index.v1+json".into()),
        ("manifests", Value::from_iter(index_entries)),
    ]);
    layout.file("oci-layout", 0o644, r#"{"imageLayoutVersion":"1.0.0"}"#);
    layout.file("index.json", 0o644, to_json(&index));
    // Not part of the image layout: `docker load` needs it unless Docker uses containerd's image store.
    layout.file("manifest.json", 0o644, to_json(&Value::from_iter(docker_entries)));
    layout.file(&layer_path, 0o644, packed);
    Ok(layout)
}

/// The version of the release, and the tags for kubeadm, which takes the tags of its Pods for the versions of etcd and
/// kube-apiserver. So each Kubernetes version has a tag that selects it.
fn tags(release: &Release) -> Result<Vec<Tags>, Failure> {
    const ETCD_PATCH: &str = "deploy/kubeadm/patches/etcd0+strategic.yaml";
    let patch = read(Path::new(ETCD_PATCH))?;
    let patch = String::from_utf8_lossy(&patch);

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
    let [kind, digest, size] = descriptor(MANIFEST, manifest);
    let platform = Value::from([("architecture", release.architecture.into()), ("os", "linux".into())]);
    // containerd reads the whole name, other tools only the tag.
    let annotations = [
        ("io.containerd.image.name", qualified(&format!("{name}:{tag}")).into()),
        ("org.opencontainers.image.ref.name", tag.into()),
    ];
    Value::from([kind, digest, size, ("platform", platform), ("annotations", Value::from(annotations))])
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
    let mut variables = vec![Value::from("PATH=/usr/bin")];
    if let Some(version) = selects {
        variables.push(format!("{}={version}", KubernetesVersion::VARIABLE).into());
    }

    let list = |words: &[&str]| words.iter().map(|word| Value::from(*word)).collect::<Value>();
    let labels = [
        ("org.opencontainers.image.title", "pintle".into()),
        ("org.opencontainers.image.version", release.version.into()),
        ("org.opencontainers.image.licenses", "Apache-2.0".into()),
    ];
    let settings = [
        ("User", format!("{USER}:{USER}").into()),
        ("Env", Value::from_iter(variables)),
        ("Entrypoint", list(&["/usr/bin/pintle"])),
        ("WorkingDir", "/var/lib/pintle".into()),
        ("Labels", Value::from(labels)),
    ];
    let files = [
        ("type", Value::from("layers")),
        ("diff_ids", Value::from_iter([Value::from(format!("sha256:{layer}"))])),
    ];
    Value::from([
        ("created", release.date().into()),
        ("architecture", release.architecture.into()),
        ("os", "linux".into()),
        ("config", Value::from(settings)),
        ("rootfs", Value::from(files)),
    ])
}

fn descriptor(kind: &str, blob: &[u8]) -> [(&'static str, Value); 3] {
    let size = i64::try_from(blob.len()).unwrap_or(i64::MAX);
    [
        ("mediaType", kind.into()),
        ("digest", format!("sha256:{}", sha256(blob)).into()),
        ("size", Value::Int(size)),
    ]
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
