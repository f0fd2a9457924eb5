//! Volume mounts and block devices of a container.

use crate::validation::field_rules::{optional_enum, required};
use crate::validation::pod::volumes::{Volumes, has_backsteps, validate_local_descending_path};
use pintle_schema::Lookup;
use pintle_schema::validation::{ErrorList, FieldValue};

/// Volume names and paths of the mounts or of the devices of a container.
struct UsedVolumes<'a> {
    names: Lookup<&'a str>,
    paths: Lookup<&'a str>,
}

impl<'a> UsedVolumes<'a> {
    /// Of duplicate volume names the last entry counts.
    fn of(list: &FieldValue<'a>, path_field: &str) -> UsedVolumes<'a> {
        let mut used = UsedVolumes { names: Lookup::new(), paths: Lookup::new() };
        for entry in list.list().iter().rev() {
            if used.names.add(entry.text_at(&["name"])) {
                used.paths.add(entry.text_at(&[path_field]));
            }
        }
        used
    }
}

/// `volumeMounts`.
///
/// Upstream: core.ValidateVolumeMounts
pub(super) fn validate_volume_mounts(
    container: &FieldValue<'_>,
    volumes: &Volumes<'_>,
    errors: &mut ErrorList,
) {
    let mounts = container.get("volumeMounts");
    let devices = container.get("volumeDevices");
    if mounts.is_empty() {
        return;
    }

    let used_by_devices = (!devices.is_empty()).then(|| UsedVolumes::of(&devices, "devicePath"));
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

        if let Some(used) = &used_by_devices {
            if used.names.has(name.text()) {
                errors.push(name.invalid("must not already exist in volumeDevices"));
            }
            if used.paths.has(path.text()) {
                errors.push(path.invalid("must not already exist as a path in volumeDevices"));
            }
        }

        // kube-apiserver reports the list from here on, not the item.
        validate_mount_options(&mount, &mount.reported_at(&mounts), container, errors);
        validate_bind_mount_options(&mount, volumes, errors);
    }
}

/// Upstream: core.validateBindMountOptions
fn validate_bind_mount_options(mount: &FieldValue<'_>, volumes: &Volumes<'_>, errors: &mut ErrorList) {
    let options = mount.get("bindMountOptions");
    if options.is_empty() {
        return;
    }

    let mut seen = Lookup::new();
    for (option, value) in options.items().zip(options.list()) {
        optional_enum(&option, &["nodev", "noexec", "nosuid"], errors);
        if !seen.add(value.as_str()) {
            errors.push(option.duplicate());
        }
    }

    let volume = volumes.get(mount.value().text_at(&["name"]));
    if volume.is_some_and(|volume| !volume["image"].is_null()) {
        errors.push(options.invalid("bindMountOptions may not be used with image volumes"));
    }
}

/// Sub-paths, mount propagation and recursive read-only mounts.
///
/// Upstream: core.validateMountPropagation, core.validateMountRecursiveReadOnly
fn validate_mount_options(
    mount: &FieldValue<'_>,
    mount_at_list_path: &FieldValue<'_>,
    container: &FieldValue<'_>,
    errors: &mut ErrorList,
) {
    let sub_path = mount_at_list_path.get("subPath");
    let sub_path_expr = mount_at_list_path.get("subPathExpr");
    validate_local_descending_path(&sub_path, errors);
    if !sub_path.text().is_empty() && !sub_path_expr.text().is_empty() {
        let detail = "subPathExpr and subPath are mutually exclusive";
        errors.push(mount.get("subPathExpr").invalid(detail));
    }
    validate_local_descending_path(&sub_path_expr, errors);

    let propagation = mount_at_list_path.get("mountPropagation");
    optional_enum(&propagation, &["Bidirectional", "HostToContainer", "None"], errors);
    if propagation.text() == "Bidirectional" && !container.get("securityContext.privileged").flag() {
        let detail = "Bidirectional mount propagation is available only to privileged containers";
        errors.push(propagation.forbidden(detail));
    }

    let recursive = mount_at_list_path.get("recursiveReadOnly");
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
pub(super) fn validate_volume_devices(
    container: &FieldValue<'_>,
    volumes: &Volumes<'_>,
    errors: &mut ErrorList,
) {
    let devices = container.get("volumeDevices");
    let mounts = container.get("volumeMounts");
    if devices.is_empty() {
        return;
    }

    let used_by_mounts = UsedVolumes::of(&mounts, "mountPath");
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

        if used_by_mounts.names.has(name.text()) {
            errors.push(name.invalid("must not already exist in volumeMounts"));
        }
        if used_by_mounts.paths.has(path.text()) {
            errors.push(path.invalid("must not already exist as a path in volumeMounts"));
        }
    }
}
