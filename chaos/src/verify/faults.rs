//! The faults that others report: each line that is appended to a file during the load.
//!
//! A line gets the time at which it appears, also before it has its line end. So its writer needs no format, and no clock
//! that agrees with ours.

use super::terminal::{self, clock};
use pintle_guarantees::History;
use pintle_input::file::decode_lossy;
use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Most bytes that are read at once. A longer line counts as several.
const READ_MAX: u64 = 4096;
/// Most faults that are kept, in case the file is a busy log.
const FAULTS_MAX: usize = 10_000;

/// Something that was done to the cluster.
#[derive(Debug, PartialEq)]
pub(super) struct Fault {
    /// Time since the start of the load.
    pub(super) at: Duration,
    pub(super) text: String,
}

/// A file of faults, which need not exist yet.
#[derive(Debug)]
pub(super) struct FaultLog {
    path: PathBuf,
    /// Number of bytes in the whole lines that are read, or that were there before the load.
    position: u64,
    /// The line at `position`, if it is a fault already and may still grow.
    unfinished: Option<Unfinished>,
}

#[derive(Debug)]
struct Unfinished {
    bytes: Vec<u8>,
    /// Its position among the faults.
    index: usize,
}

/// An encoding, as far as it is needed to cut a file into lines.
#[derive(Clone, Copy)]
struct Encoding {
    /// The byte order mark without which a part of the file can't be decoded.
    mark: &'static [u8],
    /// LF and CR. Each code unit has their length.
    line_ends: [&'static [u8]; 2],
}

const UTF_8: Encoding = Encoding { mark: b"", line_ends: [b"\n", b"\r"] };
const UTF_16: [Encoding; 2] = [
    Encoding { mark: b"\xff\xfe", line_ends: [b"\n\0", b"\r\0"] },
    Encoding { mark: b"\xfe\xff", line_ends: [b"\0\n", b"\0\r"] },
];

impl FaultLog {
    /// Skips what the file has now.
    pub(super) fn open(path: PathBuf) -> io::Result<FaultLog> {
        let mut log = FaultLog { path, position: 0, unfinished: None };
        log.position = log.file()?.map_or(0, |(_, length)| length);
        Ok(log)
    }

    /// Adds each new line to `faults`, and shows it, until it is dropped or the file can't be read.
    pub(super) async fn follow(
        &mut self,
        history: &History,
        faults: &mut Vec<Fault>,
    ) -> io::Result<Infallible> {
        loop {
            self.read(history.now().elapsed, faults)?;
            sleep(POLL_INTERVAL).await;
        }
    }

    fn error(&self, kind: io::ErrorKind, reason: impl std::fmt::Display) -> io::Error {
        io::Error::new(kind, format!("cannot read the faults in {}: {reason}", self.path.display()))
    }

    /// The file and its length; `None` if it does not exist.
    fn file(&self) -> io::Result<Option<(File, u64)>> {
        // Opening a pipe would block.
        let opened = match self.path.metadata() {
            Ok(metadata) if metadata.is_file() => File::open(&self.path).map(|file| (file, metadata.len())),
            Ok(_) => return Err(self.error(io::ErrorKind::InvalidInput, "--fault-log needs a regular file")),
            Err(error) => Err(error),
        };
        match opened {
            Ok(opened) => Ok(Some(opened)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.error(error.kind(), error)),
        }
    }

    /// Adds the lines that have appeared by the time `at`.
    fn read(&mut self, at: Duration, faults: &mut Vec<Fault>) -> io::Result<()> {
        let (encoding, bytes) = self.next_bytes()?;
        let mut unfinished = self.unfinished.take().filter(|line| bytes.starts_with(&line.bytes));

        for (line, has_end) in encoding.lines(&bytes) {
            let mark: &[u8] = if line.starts_with(encoding.mark) { &[] } else { encoding.mark };
            let (text, _) = decode_lossy(&[mark, line].concat()).map_err(|_| {
                self.error(io::ErrorKind::InvalidData, "it mixes encodings, or is no text; write it as UTF-8")
            })?;

            let text = text.trim();
            let index = unfinished.take().map_or(faults.len(), |line| line.index);
            if !text.is_empty() {
                record(faults, index, at, text);
            }

            if has_end || line.len() as u64 == READ_MAX {
                self.position += line.len() as u64;
            } else {
                self.unfinished = Some(Unfinished { bytes: line.to_vec(), index });
            }
        }
        Ok(())
    }

    /// The encoding of the file, and its bytes from `position` on. A file that has shrunk is another one.
    fn next_bytes(&mut self) -> io::Result<(Encoding, Vec<u8>)> {
        let file = self.file()?;
        if file.as_ref().is_none_or(|(_, length)| *length < self.position) {
            (self.position, self.unfinished) = (0, None);
        }
        let Some((mut file, _)) = file else { return Ok((UTF_8, Vec::new())) };

        let mut start = Vec::new();
        (&file).take(2).read_to_end(&mut start)?;
        let encoding = UTF_16.into_iter().find(|encoding| encoding.mark == start).unwrap_or(UTF_8);

        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(self.position))?;
        file.take(READ_MAX).read_to_end(&mut bytes)?;
        Ok((encoding, bytes))
    }
}

impl Encoding {
    /// Each line with its line end, and whether it has one. Half of a code unit is left for the next read.
    fn lines(self, bytes: &[u8]) -> Vec<(&[u8], bool)> {
        let width = self.line_ends[0].len();
        let mut lines = Vec::new();
        let (mut start, mut end) = (0, 0);
        for unit in bytes.chunks_exact(width) {
            end += width;
            if self.line_ends.contains(&unit) {
                lines.push((&bytes[start..end], true));
                start = end;
            }
        }

        // A full read may end anywhere, so the next one begins with that line.
        if start < end && (lines.is_empty() || (bytes.len() as u64) < READ_MAX) {
            lines.push((&bytes[start..end], false));
        }
        lines
    }
}

/// Adds a fault, or completes its text, and shows it.
fn record(faults: &mut Vec<Fault>, index: usize, at: Duration, text: &str) {
    if index == faults.len() && index < FAULTS_MAX {
        faults.push(Fault { at, text: String::new() });
    }
    if let Some(fault) = faults.get_mut(index).filter(|fault| fault.text != text) {
        text.clone_into(&mut fault.text);
        terminal::note(&format!("{} {text}", clock(fault.at)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second and the text of each fault, if the file has the first content before the load, and then another one in
    /// each second.
    fn faults_of(contents: &[&[u8]]) -> io::Result<Vec<String>> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("faults.log");
        std::fs::write(&path, contents[0]).unwrap();
        let mut log = FaultLog::open(path.clone()).unwrap();

        let mut faults = Vec::new();
        for (second, content) in (0..).zip(contents) {
            std::fs::write(&path, content).unwrap();
            for _ in 0..3 {
                log.read(Duration::from_secs(second), &mut faults)?;
            }
        }
        Ok(faults.iter().map(|fault| format!("{} {}", fault.at.as_secs(), fault.text)).collect())
    }

    #[test]
    fn only_new_lines_count_also_in_a_file_that_is_replaced() {
        let contents: [&[u8]; 5] = [b"earlier\n", b"earlier\nkill\r\n\npause\n", b"cut\n", b"a", b"b"];
        assert_eq!(faults_of(&contents).unwrap(), ["1 kill", "1 pause", "2 cut", "3 a", "4 b"]);
        assert!(FaultLog::open(std::env::temp_dir()).is_err());
    }

    #[test]
    fn line_counts_once_and_from_its_start_in_each_encoding() {
        // The third letter has the byte of a line feed in UTF-16.
        let text = "\u{feff}earlier\r\nki\u{10a}l\r\npause\rlast";
        let encodings: [fn(&str) -> Vec<u8>; 3] = [
            |text| text.as_bytes().to_vec(),
            |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        ];

        for encode in encodings {
            let bytes = encode(text);
            let until = |part: &str| &bytes[..encode(&text[..text.find(part).unwrap()]).len()];
            let within_pause = &bytes[..until("se").len() + 1];

            let appended = faults_of(&[until("ki"), within_pause, &bytes]).unwrap();
            assert_eq!(appended, ["1 ki\u{10a}l", "1 pause", "2 last"]);
            assert_eq!(faults_of(&[b"", until("ki")]).unwrap(), ["1 earlier"]);
        }
    }

    #[test]
    fn line_at_the_end_of_a_full_read_is_not_cut() {
        let content = format!("{}kill\n", "\n".repeat(READ_MAX as usize - 2));
        assert_eq!(faults_of(&[b"", content.as_bytes()]).unwrap(), ["1 kill"]);
    }

    #[test]
    fn mixed_encodings_are_refused() {
        let contents: [&[u8]; 2] = [b"kill\nc\0u\0t\0\n\0", b"\xff\xfec\0u\0t\0\n\0kill\n"];
        for content in contents {
            assert!(faults_of(&[b"", content]).unwrap_err().to_string().ends_with("write it as UTF-8"));
        }
    }
}
