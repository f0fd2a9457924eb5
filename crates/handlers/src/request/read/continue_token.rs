//! Continue tokens of paged lists: the next key and the revision. The format is kube-apiserver's, so another
//! server can return the next page.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use pintle_meta::Status;
use pintle_meta::value::{Map, Value, parse, syntax_error, to_json};

const FORMAT: &str = "meta.k8s.io/v1";
/// Size limit of a token, in bytes. Keys are far shorter.
const TOKEN_MAX: usize = 8 * 1024;

/// Position of the next page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ContinueToken {
    /// Revision of the list; `None` for the latest one, if the original one is compacted.
    pub revision: Option<u64>,
    /// First key, relative to the listed prefix.
    pub start: String,
}

impl ContinueToken {
    /// JSON in URL-safe base64, without padding.
    pub(super) fn encode(&self) -> String {
        let mut map = Map::new();
        map.insert("v", FORMAT);
        map.insert("rv", self.revision.map_or(-1, |revision| i64::try_from(revision).unwrap_or(i64::MAX)));
        map.insert("start", self.start.as_str());
        URL_SAFE_NO_PAD.encode(to_json(&Value::Map(map)))
    }

    /// Decodes a token from a client, which may have made it up.
    ///
    /// # Errors
    /// 400 with kube-apiserver's message.
    pub(super) fn decode(token: &str) -> Result<ContinueToken, Status> {
        decode(token).map_err(|reason| {
            Status::bad_request(format!("invalid continue token: continue key is not valid: {reason}"))
        })
    }
}

/// Why a continue token is rejected.
#[derive(Debug, thiserror::Error)]
enum InvalidToken {
    #[error("longer than {TOKEN_MAX} bytes")]
    TooLong,
    #[error("illegal base64 data at input byte {offset}")]
    Base64 { offset: usize },
    /// The message of Go's JSON decoder.
    #[error("{0}")]
    Json(String),
    #[error("server does not recognize this encoded version {0}")]
    UnknownFormat(String),
    #[error("incorrect encoded start resourceVersion (version {FORMAT})")]
    NoRevision,
    #[error("no start key present (version {FORMAT})")]
    NoStartKey,
    #[error("{0}")]
    UncleanKey(String),
}

fn decode(token: &str) -> Result<ContinueToken, InvalidToken> {
    if token.len() > TOKEN_MAX {
        return Err(InvalidToken::TooLong);
    }

    let bytes = URL_SAFE_NO_PAD.decode(token).map_err(|error| base64_error(&error))?;
    let document = parse(&bytes)
        .map_err(|error| InvalidToken::Json(syntax_error(&bytes).unwrap_or_else(|| error.to_string())))?;

    let version = document.text_at(&["v"]);
    if version != FORMAT {
        return Err(InvalidToken::UnknownFormat(version.to_owned()));
    }

    let revision = match document.get("rv").and_then(Value::as_int).unwrap_or_default() {
        0 => return Err(InvalidToken::NoRevision),
        revision => u64::try_from(revision).ok(),
    };

    let start = document.text_at(&["start"]);
    if start.is_empty() {
        return Err(InvalidToken::NoStartKey);
    }
    if !is_clean(start) {
        return Err(InvalidToken::UncleanKey(start.to_owned()));
    }

    Ok(ContinueToken { revision, start: start.trim_start_matches('/').to_owned() })
}

/// Whether Go's `path.Clean` would leave a key as it is, as it does all keys of this server. That excludes
/// path traversal.
fn is_clean(key: &str) -> bool {
    let has_dot_segment = key.split('/').any(|part| matches!(part, "." | ".."));
    let has_trailing_slash = key.len() > 1 && key.ends_with('/');
    !has_dot_segment && !has_trailing_slash && !key.contains("//")
}

fn base64_error(error: &base64::DecodeError) -> InvalidToken {
    let offset = match *error {
        base64::DecodeError::InvalidByte(at, _) | base64::DecodeError::InvalidLastSymbol(at, _) => at,
        // Go reports the offset of the single character in the last group.
        base64::DecodeError::InvalidLength(length) => length.saturating_sub(1),
        base64::DecodeError::InvalidPadding => 0,
    };
    InvalidToken::Base64 { offset }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip_and_invalid_ones_are_rejected() {
        let token = ContinueToken { revision: Some(7), start: "ns/a\0".to_owned() };
        assert_eq!(ContinueToken::decode(&token.encode()).unwrap(), token);

        let latest = ContinueToken { revision: None, ..token };
        assert_eq!(ContinueToken::decode(&latest.encode()).unwrap(), latest);

        for (bad, reason) in [
            ("abc", "invalid character 'i' looking for beginning of value"),
            ("!!", "illegal base64 data at input byte 0"),
            ("x", "illegal base64 data at input byte 0"),
            ("abcde", "illegal base64 data at input byte 4"),
            ("eyJ2IjoibWV0YS5rOHMuaW8vdjEiLCJydiI6NSwic3RhcnQiOiJhLyJ9", "a/"),
            ("eyJ2IjoidjkiLCJydiI6MSwic3RhcnQiOiJhIn0", "server does not recognize this encoded version v9"),
        ] {
            let message = ContinueToken::decode(bad).unwrap_err().message;
            assert_eq!(message, format!("invalid continue token: continue key is not valid: {reason}"));
        }
    }
}
