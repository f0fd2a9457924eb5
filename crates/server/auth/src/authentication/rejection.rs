//! The reason of a 401 for traces and for the log. It may quote the client, and the error of a token webhook is any text.

use super::{Rejected, bearer};
use pintle_context::{Received, Warnings};
use pintle_retry::LogLimit;
use std::borrow::Cow;
use std::fmt::Display;
use std::time::Duration;

/// In characters.
const REASON_LENGTH_MAX: usize = 500;

static LINES: LogLimit = LogLimit::new(Duration::from_secs(60));

impl Rejected {
    pub(super) fn without_credentials(&self, received: &Received) -> String {
        let headers = &received.head.headers;
        let in_subprotocol = bearer::websocket_token(headers).ok().flatten().map(Cow::Owned);
        let tokens = [bearer::token(headers, &Warnings::default()), in_subprotocol];

        loggable(self, tokens.iter().flatten().map(|token| &**token))
    }

    /// Logs it, at the default level once in a minute for each client and kind of credential.
    pub(super) fn log(&self, received: &Received) {
        let address = received.client.address;
        let reason = || self.without_credentials(received);
        if LINES.is_due((address.ip(), std::mem::discriminant(self))) {
            tracing::warn!(reason = reason(), %address, "credential rejected; responding with 401");
        } else {
            tracing::debug!(reason = reason(), %address, "credential rejected; responding with 401");
        }
    }
}

/// The start of a reason, or a general one if that has a piece of one of the tokens.
pub(super) fn loggable<'a>(reason: &impl Display, tokens: impl IntoIterator<Item = &'a str>) -> String {
    let reason: String = reason.to_string().chars().take(REASON_LENGTH_MAX).collect();
    if tokens.into_iter().any(|token| quotes(&reason, token)) {
        return "invalid bearer token".to_owned();
    }
    reason
}

/// Whether `text` has a piece of the token. Of a long token, only pieces at both ends are looked for.
pub(super) fn quotes(text: &str, token: &str) -> bool {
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
