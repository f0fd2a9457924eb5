//! PodTemplate.

use crate::validation::apps::warnings::template_warnings;
use crate::validation::pod::{PodOptions, template};
use pintle_schema::validation::{
    ErrorList, FieldValue, Validation, ValidationContext, metadata, metadata_update,
};

/// core PodTemplate.
#[derive(Debug)]
pub(super) struct PodTemplate;

impl Validation for PodTemplate {
    /// Upstream: core.ValidatePodTemplate
    fn validate(&self, object: &FieldValue<'_>, ctx: &ValidationContext<'_>, errors: &mut ErrorList) {
        metadata(object, ctx, errors);
        template(&object.get("template"), &PodOptions::new(ctx, None), errors);
    }

    /// Upstream: core.ValidatePodTemplateUpdate
    fn validate_update(
        &self,
        object: &FieldValue<'_>,
        old: &FieldValue<'_>,
        ctx: &ValidationContext<'_>,
        errors: &mut ErrorList,
    ) {
        metadata_update(object, old, errors);
        let old_spec = old.get("template.spec");
        template(&object.get("template"), &PodOptions::new(ctx, Some(&old_spec)), errors);
    }

    fn warnings(&self, object: &FieldValue<'_>, old: Option<&FieldValue<'_>>) -> Vec<String> {
        template_warnings(object, "template", old)
    }
}
