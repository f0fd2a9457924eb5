//! Errors for a representation that an object or list does not have.

use super::ResponseEncoder;
use pintle_meta::{Reason, Status};

impl ResponseEncoder {
    pub(super) fn not_a_list(&self) -> Status {
        let ty = self.go_type("");
        let text =
            format!("you requested PartialObjectMetadataList, but the requested object is not a list ({ty})");
        Status::failure(406, Reason::NotAcceptable, text)
    }

    pub(super) fn is_a_list(&self) -> Status {
        let ty = self.go_type("List");
        let text = format!("you requested PartialObjectMetadata, but the requested object is a list ({ty})");
        Status::failure(406, Reason::NotAcceptable, text)
    }

    /// Go type of kube-apiserver's internal version, as in its error messages.
    fn go_type(&self, suffix: &str) -> String {
        if self.endpoint.version().schema.is_open() {
            return format!("*unstructured.Unstructured{suffix}");
        }

        let kind = &self.endpoint.version().kind;
        let package =
            if kind.group.is_empty() { "core" } else { kind.group.split('.').next().unwrap_or_default() };
        format!("*{package}.{}{suffix}", kind.kind)
    }
}
