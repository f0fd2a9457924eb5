//! Steps of authentication in the trace of a request.

use super::{Rejected, bearer};
use pintle_context::{Received, Sensitivity, Step, Verdict, Warnings};
use pintle_identity::User;
use std::borrow::Cow;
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

    let headers = &received.head.headers;
    let in_subprotocol = bearer::websocket_token(headers).ok().flatten().map(Cow::Owned);
    let tokens = [bearer::token(headers, &Warnings::default()), in_subprotocol];
    for reason in rejected.iter().map(Rejected::to_string) {
        // The error of a token webhook is any text.
        let quotes_token = tokens.iter().flatten().any(|token| quotes(&reason, token));
        step.note(Sensitivity::None, if quotes_token { "invalid bearer token" } else { &reason });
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

/// Whether `text` has a piece of the token. Of a long token, only pieces at both ends are looked for.
fn quotes(text: &str, token: &str) -> bool {
    const PIECE: usize = 8;
    const PIECES_MAX: usize = 64;

    let length = PIECE.min(token.len()).max(1);
    let pieces = || token.as_bytes().chunks_exact(length);
    let mut ends = pieces().take(PIECES_MAX).chain(pieces().rev().take(PIECES_MAX));
    ends.any(|piece| text.as_bytes().windows(length).any(|window| window == piece))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_and_shortened_tokens_are_found_in_errors() {
        assert!(quotes("unknown token abc", "abc"));
        assert!(quotes("unknown token 0123456789...", "0123456789abcdefghij"));
        assert!(!quotes("token has expired", "0123456789abcdefghij"));
    }
}
