//! The opaque form in which clients see a revision of the storage.

/// A parsed `metadata.resourceVersion`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResourceVersion {
    /// Empty text: the client did not ask for a version.
    Unset,
    /// "0": any version that is available.
    Any,
    /// This revision of the storage.
    At(u64),
}

impl ResourceVersion {
    /// Parses a client's text.
    ///
    /// # Errors
    /// Go's message for a text that is not an unsigned integer, which kube-apiserver returns too.
    pub fn parse(text: &str) -> Result<ResourceVersion, String> {
        if text.is_empty() {
            return Ok(ResourceVersion::Unset);
        }

        let problem = match text.parse::<u64>() {
            _ if !text.bytes().all(|byte| byte.is_ascii_digit()) => "invalid syntax",
            Err(_) => "value out of range",
            Ok(0) => return Ok(ResourceVersion::Any),
            Ok(number) => return Ok(ResourceVersion::At(number)),
        };
        Err(format!("strconv.ParseUint: parsing {text:?}: {problem}"))
    }
}
