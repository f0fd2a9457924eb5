//! Text files, however an editor has saved them: in UTF-8 or UTF-16, with a byte order mark, or with CRLF line ends.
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
    match decode_lossy(bytes) {
        (text, None) => Ok(text),
        (_, Some(error)) => Err(error),
    }
}

/// Like [`decode`], but invalid bytes become U+FFFD, and the error is returned beside the text.
pub fn decode_lossy(bytes: &[u8]) -> (String, Option<NotText>) {
    let (text, encoding, has_errors) = encoding_rs::UTF_8.decode(bytes);
    // Files that were joined keep their byte order marks.
    let text = text.replace("\r\n", "\n").replace("\n\u{feff}", "\n");

    let is_valid = |line: &str| {
        // UTF-16 without a byte order mark, or after UTF-8, is valid UTF-8 with many NULs.
        let has_invalid = line.contains('\0') || (has_errors && line.contains(char::REPLACEMENT_CHARACTER));
        // Nearly all bytes are valid UTF-16, so a line that `echo` has appended shows only as one without ASCII.
        let is_appended = encoding != encoding_rs::UTF_8 && line.starts_with(|first: char| !first.is_ascii());
        !has_invalid && !is_appended
    };
    let error = text.split('\n').position(|line| !is_valid(line)).map(|index| NotText { line: index + 1 });
    (text, error)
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

        for bytes in [clean.as_bytes(), windows.as_bytes(), &little_endian, &big_endian] {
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
        assert_eq!(decode(&little_endian.repeat(2)).unwrap(), "first,user,1\n".repeat(2));
    }

    #[test]
    fn joined_files_lose_each_byte_order_mark() {
        assert_eq!(decode("\u{feff}a\r\n\u{feff}b\r\n".as_bytes()).unwrap(), "a\nb\n");
    }
}
