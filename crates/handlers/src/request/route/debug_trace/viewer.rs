//! What a viewer may see of a trace: only what quotes objects that they may get or list.

use super::super::hidden_names;
use pintle_auth::{Attributes, Authorization, Decision};
use pintle_context::{ObjectRef, Sensitivity, Trace};
use pintle_identity::User;

/// Stages whose steps may quote the URL of the request.
const QUOTING_STAGES: [&str; 4] = ["impersonation", "authorization", "second authorization", "response"];

/// Rights of a user to the objects of one trace.
pub(super) struct Viewer<'a> {
    sources: &'a [ObjectRef],
    readable: Vec<&'a ObjectRef>,
    /// Name in the URL, if the viewer may not see it.
    hidden_name: Option<&'a str>,
}

impl<'a> Viewer<'a> {
    pub(super) async fn new(authorization: &Authorization, user: &User, trace: &'a Trace) -> Viewer<'a> {
        let mut objects: Vec<&ObjectRef> = trace.sources.iter().collect();
        for note in trace.steps.iter().flat_map(|step| &step.notes) {
            if let Sensitivity::Object(object) = &note.sensitivity
                && !objects.contains(&object)
            {
                objects.push(object);
            }
        }

        let mut readable = Vec::new();
        for object in objects {
            if may_read(authorization, user, object).await {
                readable.push(object);
            }
        }

        let mut hidden_name = None;
        if let Some(target) = &trace.target
            && trace.user != user.name
            && !hidden_names::may_see(authorization, user, target).await
        {
            hidden_name = Some(target.name.as_str());
        }
        Viewer { sources: &trace.sources, readable, hidden_name }
    }

    /// The name or a note of a step in this stage, as the viewer may see it.
    pub(super) fn text(&self, stage: &str, text: &str) -> String {
        match self.hidden_name {
            Some(name) if QUOTING_STAGES.contains(&stage) => hidden_names::in_text(text, name),
            _ => text.to_owned(),
        }
    }

    /// Text that replaces something of this sensitivity; `None` if the viewer may see it.
    pub(super) fn denial(&self, sensitivity: &Sensitivity) -> Option<String> {
        let quoted: &[ObjectRef] = match sensitivity {
            Sensitivity::None => &[],
            Sensitivity::Object(object) => std::slice::from_ref(object),
            Sensitivity::Fields | Sensitivity::Values => self.sources,
        };
        let ObjectRef { resource, namespace, .. } =
            quoted.iter().find(|object| !self.readable.contains(object))?;

        let scope = if namespace.is_empty() { String::new() } else { format!(" in namespace {namespace}") };
        Some(format!("(hidden: you may not read {resource}{scope})"))
    }
}

async fn may_read(authorization: &Authorization, user: &User, object: &ObjectRef) -> bool {
    for verb in ["get", "list"] {
        let attributes = Attributes {
            namespace: &object.namespace,
            name: &object.name,
            ..Attributes::of_resource(user, verb, &object.resource.group, &object.resource.resource)
        };
        if authorization.evaluate(&attributes).await.decision == Decision::Allow {
            return true;
        }
    }
    false
}
