//! Output of `archive status` and `archive verify`.

use crate::ctl::print::{Format, Table, bytes, json, outln};
use pintle_archive::{ArchiveKey, Reader, Span, Timestamp};
use pintle_command::failure::{Failure, failed};
use pintle_command::terminal::{printable, progress_bar};
use serde::Serialize;

/// Most damaged files that are named.
const DAMAGE_MAX: usize = 20;

/// Status in JSON.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    spans: Vec<SpanStatus>,
    size: u64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SpanStatus {
    timeline: u32,
    first_revision: u64,
    last_revision: u64,
    from_unix_millis: i64,
    to_unix_millis: i64,
    snapshots: usize,
}

pub(super) fn status(reader: &Reader, format: Format) -> Result<(), Failure> {
    if format == Format::Json {
        json(&Status { spans: reader.spans().iter().map(span_status).collect(), size: reader.size() });
    } else {
        print_status(reader, format);
    }

    let lacks_key = reader.archive_keys().iter().flatten().any(|key| key.line.is_none());
    match reader.damaged_end() {
        Some(damage) => Err(Failure::with_help(damage, "`pintle ctl archive verify` checks all files")),
        None if lacks_key => Err(Failure::with_help(
            "older files of the archive need a key that --archive-key-file lacks",
            "add that key as the last line",
        )),
        None => Ok(()),
    }
}

fn span_status(span: &Span) -> SpanStatus {
    SpanStatus {
        timeline: span.timeline,
        first_revision: span.first().revision,
        last_revision: span.last.revision,
        from_unix_millis: span.first().time.0,
        to_unix_millis: span.end().0,
        snapshots: span.snapshot_count(),
    }
}

fn print_status(reader: &Reader, format: Format) {
    let spans = reader.spans();
    let mut table = Table::new(&["timeline", "from", "to", "first revision", "last revision", "snapshots"]);
    for span in spans {
        table.row(vec![
            span.timeline.to_string(),
            span.first().time.to_string(),
            span.end().to_string(),
            span.first().revision.to_string(),
            span.last.revision.to_string(),
            span.snapshot_count().to_string(),
        ]);
    }
    if format == Format::Table {
        table.print(format);
    } else {
        table.print_columns();
    }

    for (earlier, later) in spans.iter().zip(&spans[1..]) {
        let reason = if earlier.timeline == later.timeline { "Gap" } else { "Storage was replaced" };
        outln!("{reason}: nothing between {} and {} can be restored", earlier.end(), later.first().time);
    }
    for jump in spans.iter().flat_map(|span| &span.clock_jumps) {
        outln!("Warning: {jump}");
    }
    match reader.archive_keys() {
        // With a single key, there is nothing to decide.
        Some(keys) if keys.len() == 1 => {}
        Some(keys) => keys.iter().for_each(|key| outln!("{}", key_text(key))),
        None => {
            outln!("Files of release 0.2.0 don't record their keys. Remove no key until this line is gone.")
        }
    }
    for used in reader.encryption_keys() {
        outln!("Values up to revision {} need {}", used.last.revision, printable(&used.key.to_string()));
    }
    if let Some(last) = spans.last() {
        let lag = Timestamp::now().since(last.complete_until).as_secs();
        outln!("Size: {}. Changes of the last {lag} s may be missing.", bytes(reader.size()));
    }
}

fn key_text(key: &ArchiveKey) -> String {
    match (key.line, key.needed_until) {
        (Some(line), Some(last)) => format!("Key {line} is needed for files up to {}.", last.time),
        (Some(1), None) => {
            "Key 1 has encrypted no file yet; the archivers may have another file of keys.".to_owned()
        }
        (Some(line), None) => format!("Key {line} is not needed by any file."),
        (None, last) => {
            format!("A key is missing for files up to {}.", last.map(|last| last.time).unwrap_or_default())
        }
    }
}

pub(super) async fn verify(reader: &Reader) -> Result<(), Failure> {
    let bar = progress_bar("{msg:10} [{bar:40}] {pos}/{len} files {eta}", "verifying", 0);
    let mut show = |done: u64, total: u64| {
        bar.set_length(total);
        bar.set_position(done);
    };
    let found = reader.verify(&mut show).await.map_err(failed)?;
    bar.finish_and_clear();

    for damage in found.iter().take(DAMAGE_MAX) {
        outln!("{damage}");
    }
    if !found.is_empty() {
        return Err(Failure::with_help(
            format!("damaged or missing files: {}", found.len()),
            "a restore that needs one of them names the last moment that can be restored",
        ));
    }

    outln!("All snapshots and segments are intact:");
    for span in reader.spans() {
        outln!("  {span}");
    }
    Ok(())
}
