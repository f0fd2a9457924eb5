//! Header lines that bypass hyper, such as those of a user with thousands of groups. hyper allocates room for its maximum
//! number of headers for every request, so a higher maximum would make all requests dearer.

use crate::server::request_target::TooLarge;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};

/// Maximum number of headers that hyper parses.
pub(super) const HYPER_HEADERS_MAX: usize = 1024;
/// Number of header lines after which the others bypass hyper. The difference is room for those that can't.
pub(super) const PASSED_LINES: usize = HYPER_HEADERS_MAX - 24;

/// The headers on which hyper acts. It must see all of them, or it would take a body for the next request.
const READ_BY_HYPER: [HeaderName; 6] = [
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::EXPECT,
    header::TE,
    header::TRANSFER_ENCODING,
    header::UPGRADE,
];

/// Valid header lines of one request. They stay text until the request is charged for them.
#[derive(Default)]
pub(super) struct ExcessHeaders(Vec<u8>);

impl ExcessHeaders {
    /// Adds a whole line. Returns false for one that hyper must get: it acts on it, rejects it, or ends the head with it.
    pub(super) fn try_add(&mut self, line: &[u8]) -> bool {
        let may_bypass = parse(line).is_some_and(|(name, _)| !READ_BY_HYPER.contains(&name));
        if may_bypass {
            self.0.extend_from_slice(line);
        }
        may_bypass
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.len()
    }

    /// Appends the lines to those that hyper has parsed.
    ///
    /// # Errors
    /// If they have more different names than the map can hold.
    pub(super) fn append_to(self, headers: &mut HeaderMap) -> Result<(), TooLarge> {
        for line in self.0.split_inclusive(|byte| *byte == b'\n') {
            let (name, value) = parse(line).expect("only valid lines are added");
            headers.try_append(name, value).map_err(|_| TooLarge)?;
        }
        Ok(())
    }
}

/// Prints only the size, because headers hold credentials.
impl std::fmt::Debug for ExcessHeaders {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ExcessHeaders({} bytes)", self.bytes())
    }
}

/// Parses a line with its end (RFC 9112, section 5); `None` if it is no valid header.
fn parse(line: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let line = line.strip_suffix(b"\r\n").or_else(|| line.strip_suffix(b"\n"))?;
    let colon = memchr::memchr(b':', line)?;

    let mut value = &line[colon + 1..];
    while let [b' ' | b'\t', rest @ ..] | [rest @ .., b' ' | b'\t'] = value {
        value = rest;
    }
    Some((HeaderName::from_bytes(&line[..colon]).ok()?, HeaderValue::from_bytes(value).ok()?))
}
