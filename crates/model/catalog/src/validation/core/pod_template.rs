//! PodTemplate.

use crate::validation::apps::template_warnings;
use crate::validation::pod::{PodOptions, validate_pod_template_spec};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, validate_object_meta, validate_object_meta_update,
};

/// core PodTemplate.
#[derive(Debug)]
pub(super) struct PodTemplate;

impl Validation for PodTemplate {
    /// Upstream: core.ValidatePodTemplate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        validate_object_meta(object, ctx, errors);
        validate_pod_template_spec(&object.get("template"), &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: core.ValidatePodTemplateUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        validate_object_meta_update(object, old, errors);
        let old_spec = old.get("template.spec");
        validate_pod_template_spec(&object.get("template"), &PodOptions::new(ctx, Some(&old_spec)), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        template_warnings(object, "template", old)
    }
}
