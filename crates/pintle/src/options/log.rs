//! Flags of the log.

use super::read::duration;
use super::{InfoStream, LogOptions, OptionErrors};
use crate::flags::FlagValues;
use pintle_meta::Quantity;

/// Maximum size of the buffer for lines other than errors, in bytes.
const BUFFER_MAX: i64 = 64 << 20;

/// Reads the format, verbosity and streams of the log.
pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> LogOptions {
    let format = match flags.text("logging-format") {
        "" => "text",
        format => format,
    };
    if !matches!(format, "text" | "json") {
        errors.add(format!("--logging-format must be text or json, but is {format:?}"));
        return LogOptions::default();
    }

    let flush_interval = errors.take(duration(flags, "log-flush-frequency"));
    let buffer_bytes = errors.take(buffer(flags, &format!("log-{format}-info-buffer-size")));
    let is_split = flags.bool(&format!("log-{format}-split-stream"));
    LogOptions {
        json: format == "json",
        level: verbosity(flags.int("v")),
        modules: modules(flags.text("vmodule")),
        info_stream: is_split.then_some(InfoStream { buffer_bytes, flush_interval }),
    }
}

fn buffer(flags: &FlagValues, flag: &str) -> Result<usize, String> {
    let text = flags.text(flag);
    if text.is_empty() {
        return Ok(0);
    }

    let bytes = Quantity::parse(text).ok().map(|size| size.value());
    let bytes = bytes.filter(|bytes| *bytes <= BUFFER_MAX).and_then(|bytes| usize::try_from(bytes).ok());
    bytes.ok_or_else(|| format!("--{flag} must be from 0 to {BUFFER_MAX} bytes, but is {text}"))
}

/// Patterns and levels of `--vmodule`, whose syntax is checked already.
fn modules(text: &str) -> Vec<(String, u8)> {
    let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
    pairs.map(|(pattern, level)| (pattern.to_owned(), verbosity(level.parse().unwrap_or(i64::MAX)))).collect()
}

fn verbosity(level: i64) -> u8 {
    u8::try_from(level.max(0)).unwrap_or(u8::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::read_words;
    use std::time::Duration;

    fn log(words: &[&str]) -> Result<LogOptions, Vec<String>> {
        Ok(read_words(words, |flags, errors, _| read(flags, errors))?.0)
    }

    #[test]
    fn flags_of_the_chosen_format_are_used() {
        let words = ["--logging-format=json", "--log-json-split-stream", "--log-json-info-buffer-size=64Ki"];
        let log =
            log(&[&words[..], &["--log-text-info-buffer-size=1", "--vmodule=write=6,etcd*=4", "--v=-1"]]
                .concat());
        let expected = LogOptions {
            json: true,
            level: 0,
            modules: vec![("write".to_owned(), 6), ("etcd*".to_owned(), 4)],
            info_stream: Some(InfoStream { buffer_bytes: 65536, flush_interval: Duration::from_secs(5) }),
        };
        assert_eq!(log.unwrap(), expected);
    }

    #[test]
    fn without_flags_all_lines_are_text_on_one_stream() {
        assert_eq!(log(&[]).unwrap(), LogOptions::default());
        assert_eq!(
            log(&["--log-text-info-buffer-size=1Gi"]).unwrap_err(),
            ["--log-text-info-buffer-size must be from 0 to 67108864 bytes, but is 1Gi"]
        );
    }
}
