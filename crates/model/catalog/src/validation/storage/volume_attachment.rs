//! VolumeAttachment. Its spec is immutable.

use crate::validation::core::validate_inline_volume_spec;
use crate::validation::field_rules::matches_rule;
use crate::validation::pod::validate_csi_driver_name;
use pintle_meta::{UngatedChange, names};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_immutable_field, validate_object_meta,
};

/// Bytes of `attachmentMetadata`.
const METADATA_MAX: usize = 256 * 1024;
/// Bytes of an error message.
const MESSAGE_MAX: usize = 1024;

/// storage.k8s.io VolumeAttachment.
#[derive(Debug)]
pub(super) struct VolumeAttachment;

impl Validation for VolumeAttachment {
    /// Upstream: storage.ValidateVolumeAttachment, storage.validateVolumeAttachmentSpec
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_volume_attachment(object, true, ctx, errors);
    }

    /// The same rules for all subresources.
    ///
    /// Upstream: storage.ValidateVolumeAttachmentUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        let validates_names = UngatedChange::VolumeAttachmentUpdateValidatesNames.applies(ctx.gates);
        validate_volume_attachment(object, validates_names, ctx, errors);
        validate_immutable_field(&object.get("spec"), &old.get("spec"), errors);
    }
}

/// Without `validates_names`, the attacher and the volume can have any name, as v1beta1 allowed.
fn validate_volume_attachment(
    object: &FieldValue<'_>,
    validates_names: bool,
    ctx: &ValidationContext<'_>,
    errors: &mut ErrorList,
) {
    validate_object_meta(object, ctx, errors);

    let spec = object.get("spec");
    let attacher = spec.get("attacher");
    if validates_names || attacher.is_empty() {
        validate_csi_driver_name(&attacher, errors);
    }
    validate_volume_attachment_source(&spec.get("source"), errors);
    matches_rule(&spec.get("nodeName"), names::dns1123_subdomain, errors);

    validate_volume_attachment_status(&object.get("status"), errors);

    let volume_name = spec.get("source.persistentVolumeName");
    if validates_names && volume_name.is_set() {
        errors.extend(volume_name.each_invalid(names::dns1123_subdomain(volume_name.text())));
    }
}

/// Upstream: storage.validateVolumeAttachmentSource
fn validate_volume_attachment_source(source: &FieldValue<'_>, errors: &mut ErrorList) {
    const EXACTLY_ONE: &str = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    let inline = source.get("inlineVolumeSpec");
    let name = source.get("persistentVolumeName");
    match (inline.is_set(), name.is_set()) {
        (false, false) => errors.push(source.required(EXACTLY_ONE)),
        (true, true) => errors.push(source.forbidden(EXACTLY_ONE)),
        (false, true) if name.text().is_empty() => {
            errors.push(name.required("must specify non empty persistentVolumeName"));
        }
        (false, true) => {}
        (true, false) => validate_inline_volume_spec(&inline, errors),
    }
}

/// Upstream: storage.validateVolumeAttachmentStatus, storage.validateAttachmentMetadata, storage.validateVolumeError
fn validate_volume_attachment_status(status: &FieldValue<'_>, errors: &mut ErrorList) {
    let attachment_metadata = status.get("attachmentMetadata");
    let size: usize = attachment_metadata.entries().map(|(key, value)| key.len() + value.byte_len()).sum();
    if size > METADATA_MAX {
        errors.push(attachment_metadata.too_long(METADATA_MAX));
    }

    for member in ["attachError", "detachError"] {
        let error = status.get(member);
        let message = error.get("message");
        let code = error.get("errorCode");
        if message.byte_len() > MESSAGE_MAX {
            errors.push(message.too_long(MESSAGE_MAX));
        }
        if code.int() < 0 {
            errors.push(code.invalid(names::range_message(0, i64::from(i32::MAX))));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::validation::testing::{
        check_create, check_update, check_update_with, context_as, update_errors,
    };
    use pintle_testkit::{json_text, quoted};

    const KIND: &str = "storage.k8s.io/v1/VolumeAttachment";
    const VALID: &str =
        r#"{"spec":{"attacher":"D.example.com","nodeName":"n","source":{"persistentVolumeName":"v"}}}"#;

    #[test]
    fn source_is_exactly_one_volume() {
        check_create(KIND, VALID, &[]);
        let detail = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
        check_create(
            KIND,
            r#"{"spec":{"attacher":"","nodeName":"n","source":{}}}"#,
            &["spec.attacher: Required value", &format!("spec.source: Required value: {detail}")],
        );
        check_create(
            KIND,
            r#"{"spec":{"attacher":"a","nodeName":"n","source":{"persistentVolumeName":"v","inlineVolumeSpec":{}}}}"#,
            &[&format!("spec.source: Forbidden: {detail}")],
        );
    }

    #[test]
    fn inline_volume_needs_csi() {
        let inline = r#"{"spec":{"attacher":"a","nodeName":"n","source":{"inlineVolumeSpec":{"accessModes":["ReadWriteOnce"],
            "nfs":{"server":"s","path":"/"}}}}}"#;
        check_create(
            KIND,
            inline,
            &[
                "spec.source.inlineVolumeSpec.csi: Required value: has to be specified in the context of inline volumes",
            ],
        );
    }

    #[test]
    fn status_limits_message_and_metadata() {
        let long = json_text!({
            "spec": {"attacher": "D.example.com", "nodeName": "n", "source": {"persistentVolumeName": "v"}},
            "status": {
                "attached": false, "attachError": {"message": quoted!("{}", "m".repeat(1025)), "errorCode": -1}
            }
        });

        let errors = [
            "status.attachError.message: Too long: may not be more than 1024 bytes",
            "status.attachError.errorCode: Invalid value: -1: must be between 0 and 2147483647, inclusive",
        ];
        check_update(KIND, "status", VALID, &long, &errors);
    }

    #[test]
    fn update_keeps_an_invalid_attacher_before_1_36() {
        let stored = VALID.replace("D.example.com", "example.com/d");
        check_update_with(context_as(35), KIND, &stored, &stored, &[]);
        assert_eq!(update_errors(KIND, &stored, &stored).len(), 1);
    }
}
