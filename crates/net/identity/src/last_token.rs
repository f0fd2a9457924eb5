//! Hash of the last bearer token of a connection. A client sends the same token with each request, and that of a
//! service account has about 1 KB.

use http::HeaderValue;
use parking_lot::Mutex;
use std::fmt;

/// Maximum length of a header that is kept, in bytes.
const HEADER_MAX: usize = 4096;

/// Hash of a token.
pub type TokenHash = [u8; 32];

/// Last `Authorization` header of a connection, with the hash of its token. It does not say whether the token is
/// valid.
#[derive(Default)]
pub struct LastToken(Mutex<Option<Hashed>>);

struct Hashed {
    header: HeaderValue,
    hash: TokenHash,
}

impl LastToken {
    /// Returns the hash for a header. Calls `compute` unless it shares its memory with the last one, as repeated
    /// headers of HTTP/2 do.
    pub fn hash(&self, header: &HeaderValue, compute: impl FnOnce() -> TokenHash) -> TokenHash {
        // The time of a comparison of bytes would tell the users of a proxy about each other's tokens.
        if let Some(last) = &*self.0.lock()
            && std::ptr::eq(last.header.as_bytes(), header.as_bytes())
        {
            return last.hash;
        }

        let hash = compute();
        if header.len() <= HEADER_MAX {
            *self.0.lock() = Some(Hashed { header: header.clone(), hash });
        }
        hash
    }
}

/// Prints nothing of the token.
impl fmt::Debug for LastToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LastToken").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_header_has_the_same_hash() {
        let text = "Bearer secret";
        let header = HeaderValue::from_static(text);
        let prefix = HeaderValue::from_static(&text[..10]);
        let last = LastToken::default();

        assert_eq!(last.hash(&header, || [1; 32]), [1; 32]);
        assert_eq!(last.hash(&header.clone(), || unreachable!("the hash is known")), [1; 32]);
        assert!(!format!("{last:?}").contains("secret"));

        assert_eq!(last.hash(&prefix, || [2; 32]), [2; 32]);
        assert_eq!(last.hash(&header, || [3; 32]), [3; 32]);
    }
}
