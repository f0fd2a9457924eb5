//! Text that makes an object large. The history keeps only its length and its hash, which the checks compare.

use rand::RngCore;
use std::borrow::Cow;
use std::fmt::Write;
use std::hash::{DefaultHasher, Hasher};

const PREFIX: &str = "PADDING";
const LETTERS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

/// Random text of about this size. With repetitions, bytes from a wrong offset could look right.
pub(crate) fn padding(random: &mut impl RngCore, bytes: usize) -> String {
    let mut noise = vec![0; bytes];
    random.fill_bytes(&mut noise);

    let mut text = PREFIX.to_owned();
    text.extend(noise.iter().map(|byte| char::from(LETTERS[usize::from(*byte) % LETTERS.len()])));
    text
}

/// Replaces each padding by its length and its hash.
pub(super) fn summarize(text: &str) -> Cow<'_, str> {
    if !text.contains(PREFIX) {
        return Cow::Borrowed(text);
    }
    let mut rest = text;
    let mut kept = String::new();

    while let Some((before, after)) = rest.split_once(PREFIX) {
        let length = after.bytes().position(|byte| !byte.is_ascii_alphanumeric()).unwrap_or(after.len());
        let mut hasher = DefaultHasher::new();
        hasher.write(&after.as_bytes()[..length]);

        write!(kept, "{before}{length} bytes with the hash {:016x}", hasher.finish())
            .expect("a string takes any text");
        rest = &after[length..];
    }

    kept.push_str(rest);
    Cow::Owned(kept)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    #[test]
    fn a_summary_is_short_and_shows_one_changed_byte() {
        let text =
            r#"{"a":"$padding","b":1}"#.replace("$padding", &padding(&mut StdRng::seed_from_u64(0), 1000));
        let summary = summarize(&text);
        assert!(summary.starts_with(r#"{"a":"1000 bytes with the hash "#), "{summary}");
        assert!(summary.ends_with(r#"","b":1}"#) && summary.len() < 100, "{summary}");

        let mut changed = text.clone();
        changed.replace_range(500..501, "0");
        assert_ne!(summarize(&changed), summary);
    }
}
