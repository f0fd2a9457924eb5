//! Steps of authorization in the trace of a request.

use super::{Attributes, Authorization, Decision, Evaluation};
use pintle_context::{Sensitivity, Tracer, Verdict};
use pintle_identity::MASTERS;
use std::fmt;

/// What a user wants to do: `list pods in namespace a`.
struct Action<'a>(&'a Attributes<'a>);

impl Authorization {
    /// Records a decision with its reason.
    pub(super) fn trace(
        &self,
        tracer: Tracer<'_>,
        stage: &'static str,
        attributes: &Attributes<'_>,
        evaluation: &Evaluation,
    ) {
        if !tracer.is_on() {
            return;
        }

        let is_allowed = evaluation.decision == Decision::Allow;
        let mut step = tracer.report(stage, Action(attributes));
        step.verdict(if is_allowed { Verdict::Allowed } else { Verdict::Rejected });
        if attributes.user.is_in(MASTERS) {
            step.note(Sensitivity::None, format_args!("the group {MASTERS} needs no binding"));
            return;
        }

        let authorizers = self.0.load();
        let is_explained =
            authorizers.iter().any(|authorizer| authorizer.explain(attributes, evaluation, &mut step));
        if is_explained {
            return;
        }

        if !evaluation.reason.is_empty() {
            step.note(Sensitivity::None, &evaluation.reason);
        } else if is_allowed {
            step.note(Sensitivity::None, "by an authorizer other than RBAC, which gives no reason");
        }
        if let Some(error) = &evaluation.error {
            step.note(Sensitivity::None, format_args!("an authorizer failed: {error}"));
        }
    }
}

impl fmt::Display for Action<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Action(attributes) = self;
        if !attributes.is_resource {
            return write!(f, "{} {}", attributes.verb, attributes.path);
        }

        write!(f, "{} {}", attributes.verb, attributes.qualified_resource())?;
        if !attributes.name.is_empty() {
            write!(f, " {}", attributes.name)?;
        }
        if !attributes.namespace.is_empty() {
            write!(f, " in namespace {}", attributes.namespace)?;
        }
        Ok(())
    }
}
