//! Serves objects that are stored as JSON, as all custom objects are. The first reader decodes the object. If its
//! response is the stored text with a resourceVersion, later ones copy that text.

use super::{StoredObject, TypeMeta};
use crate::protobuf::MAGIC;
use crate::protobuf::stored::Decimal;

/// Start of the member that stored objects lack. Another member comes before it.
const REVISION_START: &[u8] = b",\"resourceVersion\":\"";

impl StoredObject<'_> {
    /// Notes whether `served`, the compact JSON of the decoded object, can be copied from the stored bytes from now on.
    pub fn compare_with_decoded(&self, served: &[u8]) -> bool {
        if self.bytes.starts_with(MAGIC) || self.type_meta_len().is_none() {
            return false;
        }

        let stored = self.bytes.trim_ascii_end();
        let member = [REVISION_START, Decimal::new(self.revision).as_bytes(), b"\""].concat();
        let Some(position) = insertion_point(stored, &member, served) else { return false };

        self.verdict.set_revision_position(self.resource.generation, position);
        true
    }

    pub(super) fn copy_json(&self, type_meta: TypeMeta, out: &mut Vec<u8>) -> Option<()> {
        let position = self.verdict.revision_position(self.resource.generation)?;
        let type_meta_len = self.type_meta_len()?;
        let is_omitted = type_meta == TypeMeta::Omitted && !self.version.schema.is_open();
        let start = if is_omitted { type_meta_len } else { "{".len() };

        let (before, after) = self.bytes.trim_ascii_end().split_at_checked(position)?;
        let before = before.get(start..)?;

        out.push(b'{');
        out.extend_from_slice(before);
        out.extend_from_slice(REVISION_START);
        out.extend_from_slice(Decimal::new(self.revision).as_bytes());
        out.push(b'"');
        out.extend_from_slice(after);
        Some(())
    }

    /// Length of the stored text up to the comma after `apiVersion`. `None` if that is not the version of the
    /// response, for which the verdict does not hold.
    fn type_meta_len(&self) -> Option<usize> {
        let kind = &self.version.kind;
        let mut rest = self.bytes.strip_prefix(b"{")?;
        if !self.version.schema.is_open() {
            rest = strip_texts(rest, &["\"kind\":\"", &kind.kind, "\","])?;
        }

        let slash = if kind.group.is_empty() { "" } else { "/" };
        rest = strip_texts(rest, &["\"apiVersion\":\"", &kind.group, slash, &kind.version, "\","])?;
        Some(self.bytes.len() - rest.len())
    }
}

/// Position in `stored` at which an insertion of `member` gives `served`.
fn insertion_point(stored: &[u8], member: &[u8], served: &[u8]) -> Option<usize> {
    if served.len() != stored.len() + member.len() {
        return None;
    }

    // The member may begin with the same bytes as the one after it.
    let latest = stored.iter().zip(served).take_while(|(stored, served)| stored == served).count();
    let earliest = latest.saturating_sub(member.len());
    (earliest..=latest).find(|&position| served[position..].strip_prefix(member) == Some(&stored[position..]))
}

/// The rest of `bytes`, if they begin with these texts.
fn strip_texts<'a>(bytes: &'a [u8], texts: &[&str]) -> Option<&'a [u8]> {
    texts.iter().try_fold(bytes, |rest, text| rest.strip_prefix(text.as_bytes()))
}
