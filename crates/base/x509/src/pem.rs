//! PEM blocks. Text of API objects is read with [`blocks`], that of files with [`file_blocks`].

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use memchr::memmem;
use std::collections::HashSet;
use std::fmt;

/// Label of certificates.
pub const CERTIFICATE: &str = "CERTIFICATE";

const BEGIN: &[u8] = b"-----BEGIN ";
const END: &[u8] = b"-----END ";
const END_LINE: &[u8] = b"\n-----END ";
const DASHES: &[u8] = b"-----";
/// Digits of base64 in a line that [`encode`] writes.
const LINE_LENGTH: usize = 64;
/// Go ignores the unused bits of the last digit.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true));

/// Block between a BEGIN line and an END line.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Block {
    /// `CERTIFICATE`, `CERTIFICATE REQUEST` and so on. In a damaged file it may contain a part of a key.
    pub label: String,
    /// Whether there are headers, such as `Proc-Type: 4,ENCRYPTED`.
    pub has_headers: bool,
    /// Decoded content.
    pub bytes: Vec<u8>,
    /// Whether Go skips this block. Only [`file_blocks`] returns such blocks.
    pub(crate) is_repaired: bool,
}

/// Prints nothing of the block, which may be a private key.
impl fmt::Debug for Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Block").finish_non_exhaustive()
    }
}

/// Blocks of a text in order. Damaged blocks are skipped.
pub fn blocks(mut text: &[u8]) -> impl Iterator<Item = Block> {
    std::iter::from_fn(move || {
        let (block, rest) = decode(text)?;
        text = rest;
        Some(block)
    })
}

/// First block of a text, and the text after it.
///
/// Upstream: pem.Decode
pub fn decode(mut text: &[u8]) -> Option<(Block, &[u8])> {
    loop {
        let end = memmem::find(text, END_LINE)?;
        let trailer = &text[end + END_LINE.len()..];

        // Of several BEGIN lines before an END line, the last one counts.
        let begin = memmem::rfind(&text[..end], BEGIN);
        let begin = begin.filter(|begin| *begin == 0 || text[begin - 1] == b'\n');
        if let Some(begin) = begin
            && let (first_line, after) = get_line(&text[begin + BEGIN.len()..])
            && let Some(label) = first_line.strip_suffix(DASHES)
        {
            let body = skip_headers(after)?;
            // An END line with a colon is taken for a header. Go finds no further block then.
            if body.len() < trailer.len() {
                return None;
            }

            let has_headers = body.len() < after.len();
            let content = text.get(text.len() - body.len()..end);
            if (content.is_some() || !has_headers)
                && let Some(rest) = after_end_line(trailer, first_line)
                && let Some(bytes) = decode_base64(content.unwrap_or_default())
            {
                let label = String::from_utf8_lossy(label).into_owned();
                return Some((Block { label, has_headers, bytes, is_repaired: false }, rest));
            }
        }
        text = trailer;
    }
}

/// First line without the spaces and tabs at its end, and the text after it.
///
/// Upstream: pem.getLine
fn get_line(text: &[u8]) -> (&[u8], &[u8]) {
    let (mut line, rest) = match text.iter().position(|byte| *byte == b'\n') {
        Some(end) => (text[..end].strip_suffix(b"\r").unwrap_or(&text[..end]), &text[end + 1..]),
        None => (text, &[][..]),
    };
    while let [start @ .., b' ' | b'\t'] = line {
        line = start;
    }
    (line, rest)
}

/// Text from the first line without a colon on; `None` if there is no such line.
fn skip_headers(mut text: &[u8]) -> Option<&[u8]> {
    while !text.is_empty() {
        let (header, rest) = get_line(text);
        if !header.contains(&b':') {
            return Some(text);
        }
        text = rest;
    }
    None
}

/// Text after an END line, if the rest of that line is `expected` and white space.
fn after_end_line<'a>(trailer: &'a [u8], expected: &[u8]) -> Option<&'a [u8]> {
    match get_line(trailer.strip_prefix(expected)?) {
        ([], rest) => Some(rest),
        _ => None,
    }
}

fn decode_base64(text: &[u8]) -> Option<Vec<u8>> {
    let digits: Vec<u8> = text.iter().copied().filter(|byte| !b" \t\r\n".contains(byte)).collect();
    BASE64.decode(digits).ok()
}

/// Blocks of a file in order: those that Go reads, and those that it skips for one of these flaws: lines that
/// end with CR, text after the END marker, missing padding, unusual white space.
pub fn file_blocks(text: &[u8]) -> Vec<Block> {
    let intact: HashSet<Block> = blocks(text).collect();
    let repaired = repair(text);
    blocks(&repaired).map(|block| Block { is_repaired: !intact.contains(&block), ..block }).collect()
}

/// The text without the flaws that [`file_blocks`] accepts.
fn repair(text: &[u8]) -> Vec<u8> {
    let lines = text.split(|byte| *byte == b'\n');
    let lines = lines.flat_map(|line| line.strip_suffix(b"\r").unwrap_or(line).split(|byte| *byte == b'\r'));

    let mut repaired = Vec::with_capacity(text.len());
    let mut digits = 0;
    for line in lines {
        if line.starts_with(BEGIN) {
            repaired.extend(line);
            digits = 0;
        } else if let Some(trailer) = line.strip_prefix(END) {
            match digits % 4 {
                2 => repaired.extend(b"==\n"),
                3 => repaired.extend(b"=\n"),
                _ => {}
            }
            let label_length = memmem::find(trailer, DASHES);
            let marker_length = label_length.map_or(line.len(), |length| END.len() + length + DASHES.len());
            repaired.extend(&line[..marker_length]);
            digits = 0;
        } else if line.contains(&b':') {
            repaired.extend(line);
        } else {
            // White space is replaced, not removed: an indented BEGIN line must not become a valid one.
            let is_space = |byte: u8| matches!(byte, b'\t'..=b'\r' | b' ');
            repaired.extend(line.iter().map(|byte| if is_space(*byte) { b' ' } else { *byte }));
            digits += line.iter().filter(|byte| !is_space(**byte)).count();
        }
        repaired.push(b'\n');
    }
    repaired
}

/// Likely reason why a file lacks the block that is needed. It quotes nothing of the file.
pub(crate) fn flaw(text: &[u8]) -> Option<&'static str> {
    let contains = |part: &[u8]| memmem::find(text, part).is_some();
    let markers = memmem::find_iter(text, BEGIN).count();

    if text.trim_ascii().is_empty() {
        Some("it is empty")
    } else if text.starts_with(b"\xef\xbb\xbf-") {
        Some("a byte order mark precedes its first PEM block")
    } else if matches!(text, [0x30, 0x80..=0x84, ..]) || matches!(text, [0x30, _, 0x02 | 0x30, ..]) {
        Some("it is DER, not PEM")
    } else if markers == 0 && contains(b"LS0tLS1CRUdJTi") {
        Some("its PEM text is encoded in base64 once more")
    } else if markers > file_blocks(text).len() {
        Some(
            "a PEM block is damaged; it needs a BEGIN line and an END line of their own, not indented, \
             with only base64 between them",
        )
    } else {
        None
    }
}

/// Number of blocks whose label ends with `suffix`, whether or not they can be read. A cut block has only one of its markers.
pub fn count_markers(text: &[u8], suffix: &str) -> usize {
    let text = String::from_utf8_lossy(text);
    let count = |marker| {
        let labels = text.split(marker).skip(1).filter_map(|rest| rest.split('-').next());
        labels.filter(|label| label.ends_with(suffix)).count()
    };
    count("-----BEGIN ").max(count("-----END "))
}

/// Whether the text has a line of base64 that belongs to none of these blocks, which must be in the order of the text. That
/// finds a lost block whatever has happened to its markers.
pub(crate) fn has_base64_beside<'a>(text: &[u8], blocks: impl Iterator<Item = &'a Block>) -> bool {
    let digits: String = blocks.map(|block| BASE64.encode(&block.bytes)).collect();
    let mut rest = digits.as_str();

    let text = String::from_utf8_lossy(text);
    let is_digit = |letter: char| letter.is_ascii_alphanumeric() || "+/".contains(letter);
    // Comments have fingerprints in hexadecimal.
    let is_base64 = |line: &&str| {
        line.len() >= LINE_LENGTH
            && line.chars().all(is_digit)
            && !line.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    for line in text.split(['\n', '\r']).map(str::trim).filter(is_base64) {
        match rest.split_once(line) {
            Some((_, after)) => rest = after,
            None => return true,
        }
    }
    false
}

/// Block without headers.
///
/// Upstream: pem.Encode
pub fn encode(label: &str, bytes: &[u8]) -> String {
    let mut text = format!("-----BEGIN {label}-----\n");
    for line in bytes.chunks(LINE_LENGTH / 4 * 3) {
        BASE64.encode_string(line, &mut text);
        text.push('\n');
    }
    text + &format!("-----END {label}-----\n")
}
