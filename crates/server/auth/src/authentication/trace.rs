//! Steps of authentication in the trace of a request.

use super::Rejected;
use pintle_context::{Received, Sensitivity, Step, Verdict};
use pintle_identity::User;
use std::sync::Arc;

const STAGE: &str = "authentication";

/// Records the authenticator that has found `user`, and returns the user.
pub(super) fn accepted(received: &Received, authenticator: &str, user: Arc<User>) -> Arc<User> {
    describe_user(&mut received.stages.tracer().report(STAGE, authenticator), &user);
    user
}

/// Records why no authenticator has found a user.
pub(super) fn failed(received: &Received, rejected: &[Rejected]) {
    let mut step = received.stages.tracer().report(STAGE, "credentials");
    if !step.takes_notes() {
        return;
    }

    step.verdict(Verdict::Rejected);
    if rejected.is_empty() {
        step.note(Sensitivity::None, "the request has none, and anonymous requests are not accepted");
    }

    for reason in rejected {
        step.note(Sensitivity::None, reason.without_credentials(received));
    }
}

/// Adds the identity of a user. The values of extras are left out: some authenticators put tokens there.
pub(crate) fn describe_user(step: &mut Step<'_>, user: &User) {
    if !step.takes_notes() {
        return;
    }

    step.note(Sensitivity::None, format_args!("user: {}", user.name));
    step.note(Sensitivity::None, format_args!("groups: {}", user.groups.join(", ")));
    if !user.extra.is_empty() {
        let keys: Vec<&str> = user.extra.iter().map(|(key, _)| key.as_str()).collect();
        step.note(Sensitivity::None, format_args!("extra keys: {}", keys.join(", ")));
    }
}
