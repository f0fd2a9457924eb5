//! The patches with which kubeadm runs Pintle. They are those of `deploy/kubeadm`, with the settings of a bundle.

use super::places::POD_SETTINGS;
use super::plan::{APISERVER_MEMORY_PERCENT, MEMBER_MEMORY_PERCENT};
use super::static_pod::StaticPod;
use crate::setup::bundle::Bundle;
use crate::setup::layout::{AUTHORITIES, MEMBER, PEER, STORAGE_ADMIN, STORAGE_CA};
use pintle_command::failure::{Failure, failed};
use pintle_meta::{KubernetesVersion, Value};

/// Changes with the files that the API server reads only at its start.
pub(super) const SETTINGS_ANNOTATION: &str = "pintle.dev/settings";
const HEADING: &str = "# `pintle install` replaces this file. Put your own changes into a patch with a later suffix, such as 1.\n";

const APISERVER_PATCH: &str = "kube-apiserver0+strategic.yaml";
const MEMBER_PATCH: &str = "etcd0+strategic.yaml";

macro_rules! packaged_patch {
    ($name:literal) => {
        StaticPod::parse(include_str!(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../deploy/kubeadm/patches/",
            $name
        )))
        .expect("the packaged patch is valid")
    };
}

/// The name and the text of each patch. `image` has no tag, and `memory_bytes` is the memory of the machine.
pub(super) fn of(
    bundle: &Bundle,
    image: &str,
    memory_bytes: u64,
) -> Result<[(&'static str, String); 2], Failure> {
    let version = KubernetesVersion::parse_served(&bundle.kubernetes_version).map_err(failed)?;
    let share = |percent: u64| Value::from(format!("{}Mi", (memory_bytes >> 20) * percent / 100));

    let mut apiserver = packaged_patch!("kube-apiserver0+strategic.yaml");
    let tag = format!("{}_pintle.{}", version.release(), env!("CARGO_PKG_VERSION"));
    apiserver.set_in_container(&["image"], format!("{image}:{tag}").into());
    apiserver.set_flags(&bundle.flags());
    apiserver.annotate(SETTINGS_ANNOTATION, &bundle.digest_of_files_read_once());
    // Without a request, the limit would be reserved.
    apiserver.set_in_container(&["resources", "requests", "memory"], share(APISERVER_MEMORY_PERCENT / 8));
    apiserver.set_in_container(&["resources", "limits", "memory"], share(APISERVER_MEMORY_PERCENT));
    let directories = [
        Directory {
            name: "pintle-settings",
            on_host: POD_SETTINGS,
            in_pod: "/etc/pintle",
            is_read_only: true,
        },
        Directory {
            name: "pintle-log",
            on_host: "var/log/pintle",
            in_pod: "/var/log/pintle",
            is_read_only: false,
        },
    ];
    let unneeded = AUTHORITIES.into_iter().chain([MEMBER, PEER, STORAGE_ADMIN]).map(|pair| pair.key());
    confine(&mut apiserver, &directories, unneeded);

    let mut member = packaged_patch!("etcd0+strategic.yaml");
    let packaged_image = member.0.items_at(&["spec", "containers"])[0].text_at(&["image"]);
    let (_, tag) = packaged_image.split_once(':').expect("the packaged image has a tag");
    member.set_in_container(&["image"], format!("{image}:{tag}").into());
    member.set_in_container(&["resources", "limits", "memory"], share(MEMBER_MEMORY_PERCENT));
    confine(&mut member, &[], [STORAGE_CA.key()].into_iter());

    Ok([(APISERVER_PATCH, apiserver), (MEMBER_PATCH, member)]
        .map(|(name, pod)| (name, format!("{HEADING}{}", pod.text()))))
}

struct Directory {
    name: &'static str,
    on_host: &'static str,
    in_pod: &'static str,
    is_read_only: bool,
}

/// Drops all capabilities, and hides the `unneeded` files. kubeadm mounts whole directories, which have the keys of the CAs.
fn confine(pod: &mut StaticPod, directories: &[Directory], unneeded: impl Iterator<Item = String>) {
    const NOTHING: &str = "pintle-nothing";
    let volume = |name: &str, path: &str, kind: &str| {
        Value::from([
            ("name", name.into()),
            ("hostPath", Value::from([("path", path.into()), ("type", kind.into())])),
        ])
    };
    let mount = |name: &str, path: &str, is_read_only: bool| {
        Value::from([("name", name.into()), ("mountPath", path.into()), ("readOnly", is_read_only.into())])
    };

    let mut volumes = vec![volume(NOTHING, "/dev/null", "CharDevice")];
    let mut mounts =
        Vec::from_iter(unneeded.map(|name| mount(NOTHING, &format!("/etc/kubernetes/{name}"), true)));
    for Directory { name, on_host, in_pod, is_read_only } in directories {
        volumes.push(volume(name, &format!("/{on_host}"), "DirectoryOrCreate"));
        mounts.push(mount(name, in_pod, *is_read_only));
    }

    *pod.0.entry_at(&["spec", "volumes"]).expect("the spec is a mapping") = Value::from_iter(volumes);
    pod.set_in_container(&["volumeMounts"], Value::from_iter(mounts));
    pod.set_in_container(&["securityContext", "allowPrivilegeEscalation"], false.into());
    pod.set_in_container(&["securityContext", "capabilities", "drop"], Value::from_iter(["ALL".into()]));
}
