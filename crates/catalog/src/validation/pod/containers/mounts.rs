//! Volume mounts and block devices of a container.

use crate::validation::pod::steps::{optional_enum, required};
use crate::validation::pod::volumes::{Volumes, descending, has_backsteps};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Volumes and paths in the other list of a container.
struct Taken<'a> {
    names: Lookup<&'a str>,
    paths: Lookup<&'a str>,
}

impl<'a> Taken<'a> {
    /// Of duplicate volume names the last entry counts.
    fn by(list: &FieldValue<'a>, path: &str) -> Taken<'a> {
        let mut taken = Taken { names: Lookup::new(), paths: Lookup::new() };
        for entry in list.list().iter().rev() {
            if taken.names.add(entry.text_at(&["name"])) {
                taken.paths.add(entry.text_at(&[path]));
            }
        }
        taken
    }
}

/// `volumeMounts`.
///
/// Upstream: core.ValidateVolumeMounts
pub(super) fn mounts(container: &FieldValue<'_>, volumes: &Volumes<'_>, errors: &mut ErrorList) {
    let mounts = container.get("volumeMounts");
    let devices = container.get("volumeDevices");
    if mounts.is_empty() {
        return;
    }
    let taken = (!devices.is_empty()).then(|| Taken::by(&devices, "devicePath"));
    let mut paths = Lookup::new();
    for (mount, value) in mounts.items().zip(mounts.list()) {
        let name = mount.get("name");
        let path = mount.get("mountPath");
        required(&name, errors);
        if !volumes.has(name.text()) {
            errors.push(name.not_found());
        }
        required(&path, errors);
        if !paths.add(value.text_at(&["mountPath"])) {
            errors.push(path.invalid("must be unique"));
        }
        if taken.as_ref().is_some_and(|taken| taken.names.has(name.text())) {
            errors.push(name.invalid("must not already exist in volumeDevices"));
        }
        if taken.as_ref().is_some_and(|taken| taken.paths.has(path.text())) {
            errors.push(path.invalid("must not already exist as a path in volumeDevices"));
        }
        // kube-apiserver reports the list from here on, not the item.
        mount_options(&mount, &mount.reported_at(&mounts), container, errors);
    }
}

/// Sub-paths, mount propagation and recursive read-only mounts.
///
/// Upstream: core.validateMountPropagation, core.validateMountRecursiveReadOnly
fn mount_options(
    mount: &FieldValue<'_>,
    misplaced: &FieldValue<'_>,
    container: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let part = misplaced.get("subPath");
    let expression = misplaced.get("subPathExpr");
    descending(&part, errors);
    if !part.text().is_empty() && !expression.text().is_empty() {
        let detail = "subPathExpr and subPath are mutually exclusive";
        errors.push(mount.get("subPathExpr").invalid(detail));
    }
    descending(&expression, errors);
    let propagation = misplaced.get("mountPropagation");
    optional_enum(&propagation, &["Bidirectional", "HostToContainer", "None"], errors);
    if propagation.text() == "Bidirectional" && !container.get("securityContext.privileged").flag() {
        let detail = "Bidirectional mount propagation is available only to privileged containers";
        errors.push(propagation.forbidden(detail));
    }
    let recursive = misplaced.get("recursiveReadOnly");
    optional_enum(&recursive, &["Disabled", "Enabled", "IfPossible"], errors);
    if matches!(recursive.text(), "Enabled" | "IfPossible") {
        if !mount.get("readOnly").flag() {
            errors.push(recursive.forbidden("may only be specified when readOnly is true"));
        }
        if !matches!(propagation.text(), "" | "None") {
            let detail = "may only be specified when mountPropagation is None or not specified";
            errors.push(recursive.forbidden(detail));
        }
    }
}

/// `volumeDevices`.
///
/// Upstream: core.ValidateVolumeDevices
pub(super) fn devices(container: &FieldValue<'_>, volumes: &Volumes<'_>, errors: &mut ErrorList) {
    let devices = container.get("volumeDevices");
    let mounts = container.get("volumeMounts");
    if devices.is_empty() {
        return;
    }
    let taken = Taken::by(&mounts, "mountPath");
    let mut names = Lookup::new();
    let mut paths = Lookup::new();
    for (device, value) in devices.items().zip(devices.list()) {
        let name = device.get("name");
        let path = device.get("devicePath");
        required(&name, errors);
        if !name.text().is_empty() && !names.add(value.text_at(&["name"])) {
            errors.push(name.invalid("must be unique"));
        }
        match volumes.get(name.text()) {
            None => errors.push(name.not_found()),
            Some(volume) if volume["persistentVolumeClaim"].is_null() && volume["ephemeral"].is_null() => {
                let detail =
                    "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode";
                errors.push(name.invalid(detail));
            }
            Some(_) => {}
        }
        required(&path, errors);
        if paths.has(path.text()) {
            errors.push(path.invalid("must be unique"));
        }
        if has_backsteps(path.text()) {
            errors.push(path.invalid("can not contain backsteps ('..')"));
        } else {
            paths.add(value.text_at(&["devicePath"]));
        }
        if taken.names.has(name.text()) {
            errors.push(name.invalid("must not already exist in volumeMounts"));
        }
        if taken.paths.has(path.text()) {
            errors.push(path.invalid("must not already exist as a path in volumeMounts"));
        }
    }
}
