//! `declaredFeatures` of a node: sorted, unique names like `MyFeature/mySubFeature`.

use pintle_meta::field::go_quote;
use pintle_meta::names::SUBDOMAIN_MAX;
use pintle_schema::validation::{ErrorList, FieldValue};

/// The features a node declares.
///
/// Upstream: core.validateNodeDeclaredFeatures
pub(super) fn validate_node_declared_features(features: &FieldValue<'_>, errors: &mut ErrorList) {
    for (index, feature) in features.items().enumerate() {
        // An item is compared with the previous one after that was validated itself.
        if index > 0 {
            validate_order(features.item(index - 1).text(), &feature, errors);
        }
        validate_node_declared_feature_name(&feature, errors);
    }
}

fn validate_order(previous: &str, feature: &FieldValue<'_>, errors: &mut ErrorList) {
    if previous == feature.text() {
        errors.push(feature.duplicate());
    } else if previous > feature.text() {
        errors.push(feature.invalid("list must be sorted alphabetically"));
    }
}

fn validate_node_declared_feature_name(feature: &FieldValue<'_>, errors: &mut ErrorList) {
    let text = feature.text();
    let rule = if text.len() > SUBDOMAIN_MAX {
        format!("must be no more than {SUBDOMAIN_MAX} characters")
    } else if !is_feature_name(text) {
        "must start with an UpperCamelCase segment, with subsequent segments separated by '/' (e.g., MyFeature or MyFeature/mySubFeature), and contain only alphanumeric characters and slashes".to_owned()
    } else {
        return;
    };
    errors.push(feature.invalid(format!("invalid feature name {}: {rule}", go_quote(text))));
}

fn is_feature_name(text: &str) -> bool {
    let is_segment = |segment: &str| {
        segment.starts_with(|c: char| c.is_ascii_alphabetic())
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric())
    };
    text.starts_with(|c: char| c.is_ascii_uppercase()) && text.split('/').all(is_segment)
}
