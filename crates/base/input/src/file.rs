//! Text files, however an editor has saved them: in UTF-8 or UTF-16, with a byte order mark, or with CRLF or CR line ends.
//!
//! YAML files don't need this module, because the YAML parser decodes the same forms itself, as upstream's does.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// Size from which a file is refused, so that a wrong path such as `/dev/zero` can't use up the memory.
const BYTES_MAX: u64 = 512 << 20;

/// The first byte of a certificate, a key or a revocation list in DER.
const DER_SEQUENCE: u8 = 0x30;

/// Bytes that are not valid in their encoding. The error quotes none of them, because the file may be secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "line {line} is neither UTF-8 nor UTF-16 with a byte order mark, or the file mixes encodings; save the whole file as UTF-8"
)]
pub struct NotText {
    line: usize,
}

/// The text of a file, without a byte order mark and with LF line ends.
///
/// # Errors
/// If the file can't be read, is too large, or is [no text](NotText).
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    decode(&read_bounded(path.as_ref())?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Like [`read`], for formats that allow other bytes. A file in DER is returned as it is, and so is one in an encoding of
/// single bytes, such as PEM with a comment in Latin-1.
///
/// # Errors
/// If the file can't be read, is too large, or is neither of these nor text.
pub fn read_text_or_bytes(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let bytes = read_bounded(path.as_ref())?;
    let is_der = matches!(bytes[..], [DER_SEQUENCE, length, ..] if length > 0);
    match decode(&bytes) {
        Ok(text) => Ok(text.into_bytes()),
        Err(_) if is_der || !bytes.contains(&0) => Ok(bytes),
        Err(error) => Err(io::Error::new(ErrorKind::InvalidData, error)),
    }
}

/// Like [`read`], for bytes that come from elsewhere, such as the standard input.
///
/// # Errors
/// [`NotText`].
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    match decode_lossy(bytes)? {
        (text, None) => Ok(text),
        (_, Some(error)) => Err(error),
    }
}

/// Like [`decode`], but in an encoding of single bytes, such as Latin-1, the invalid ones become U+FFFD. Their error is
/// returned beside the text.
///
/// # Errors
/// If whole lines would be lost, because a part of the bytes is UTF-16.
pub fn decode_lossy(bytes: &[u8]) -> Result<(String, Option<NotText>), NotText> {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    // Files that were joined keep their byte order marks.
    let text = text.replace("\r\n", "\n").replace('\r', "\n").replace("\n\u{feff}", "\n");
    let error_at = |position: usize| NotText { line: text[..position].split('\n').count() };

    // UTF-16 without a byte order mark, or after UTF-8, is valid UTF-8 with many NULs.
    if let Some(position) = text.find('\0') {
        return Err(error_at(position));
    }
    let invalid = text.find(char::REPLACEMENT_CHARACTER).filter(|_| has_errors);
    if encoding != encoding_rs::UTF_8
        && let Some(position) = invalid.or_else(|| appended_bytes(&text))
    {
        return Err(error_at(position));
    }

    let error = invalid.map(error_at);
    Ok((text, error))
}

/// Nearly all bytes are valid UTF-16, so the UTF-8 that `echo` appends decodes to letters, none of which is ASCII. It begins
/// a line, or ends the text. In the formats that are read here, ASCII stands in both places.
fn appended_bytes(text: &str) -> Option<usize> {
    let line_starts = std::iter::once(0).chain(text.match_indices('\n').map(|(position, _)| position + 1));
    let last = text.char_indices().next_back().map(|(position, _)| position);
    line_starts.chain(last).find(|position| text[*position..].starts_with(|letter: char| !letter.is_ascii()))
}

fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > BYTES_MAX {
        let problem = format!("the file has more than {} MiB", BYTES_MAX >> 20);
        return Err(io::Error::new(ErrorKind::FileTooLarge, problem));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_give_the_same_text() {
        let clean = "name: é😀\nvalue: a\tb \n";
        let windows = format!("\u{feff}{}", clean.replace('\n', "\r\n"));
        let little_endian = Vec::from_iter(windows.encode_utf16().flat_map(u16::to_le_bytes));
        let big_endian = Vec::from_iter(windows.encode_utf16().flat_map(u16::to_be_bytes));
        let classic_mac = clean.replace('\n', "\r");

        for bytes in
            [clean.as_bytes(), windows.as_bytes(), classic_mac.as_bytes(), &little_endian, &big_endian]
        {
            assert_eq!(decode(bytes).unwrap(), clean);
        }
    }

    #[test]
    fn other_encoding_is_named_with_its_line() {
        assert_eq!(decode(b"a\r\nb\n\xe9\n"), Err(NotText { line: 3 }));
        assert_eq!(decode(b"\xff\xfea"), Err(NotText { line: 1 }));
        assert_eq!(decode(b"a\nb\0\n\0"), Err(NotText { line: 2 }));
    }

    #[test]
    fn other_encoding_after_utf_16_is_refused() {
        let units = || "\u{feff}first,user,1\r\n".encode_utf16();
        let little_endian = Vec::from_iter(units().flat_map(u16::to_le_bytes));
        let big_endian = Vec::from_iter(units().flat_map(u16::to_be_bytes));

        for appended in [&b"second,user,2\n"[..], &big_endian] {
            assert_eq!(decode(&[&little_endian, appended].concat()), Err(NotText { line: 2 }));
        }
        let without_line_end = &little_endian[..little_endian.len() - 4];
        let appended = [without_line_end, b"\nsecond,user,22\n"].concat();
        assert_eq!(decode_lossy(&appended), Err(NotText { line: 1 }));
        assert_eq!(decode(&little_endian.repeat(2)).unwrap(), "first,user,1\n".repeat(2));
    }

    #[test]
    fn joined_files_lose_each_byte_order_mark() {
        assert_eq!(decode("\u{feff}a\r\n\u{feff}b\r\n".as_bytes()).unwrap(), "a\nb\n");
    }
}
