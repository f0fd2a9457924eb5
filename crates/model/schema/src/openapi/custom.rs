//! OpenAPI of custom resources: JSON and YAML only, no strategic merge patch, no deprecated watch paths, and other
//! options in some places.

use super::Types;
use super::operation::{Operation, Parameter, ParameterLocation, sort};
use super::parameter;
use super::server::machinery;
use crate::resource::Version;

const DOCUMENTS: &[&str] = &["application/json", "application/yaml"];
const PATCHES: &[&str] =
    &["application/json-patch+json", "application/merge-patch+json", "application/apply-patch+yaml"];

/// Operations of a custom resource, from those of a built-in one.
pub(super) fn adapt(types: &dyn Types, version: &Version, operations: Vec<Operation>) -> Vec<Operation> {
    operations.into_iter().map(|operation| adapt_operation(types, version, operation)).collect()
}

fn adapt_operation(types: &dyn Types, version: &Version, mut operation: Operation) -> Operation {
    let options = |kind: &str| -> Vec<Parameter> {
        types.definition(kind).map(|ty| parameter::of_options(types, ty, &[])).unwrap_or_default()
    };

    operation.produces = DOCUMENTS;
    operation.consumes = DOCUMENTS;
    match operation.action {
        Some("get") => operation.parameters.extend(options(machinery::GET_OPTIONS)),
        Some("patch") => {
            operation.consumes = PATCHES;
            operation.responses.truncate(1);
        }
        Some("deletecollection") => {
            operation.body = None;
            operation.parameters.retain(|parameter| {
                parameter.location == ParameterLocation::Path || parameter.name == "pretty"
            });
            operation.parameters.extend(options(machinery::LIST_OPTIONS));
        }
        _ => {}
    }

    for name_parameter in operation.parameters.iter_mut().filter(|parameter| parameter.name == "name") {
        *name_parameter = parameter::name(&version.kind.kind);
    }
    operation.kind = Some(version.kind.clone());
    sort(&mut operation.parameters);
    operation
}
