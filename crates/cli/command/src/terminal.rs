//! Output of commands. Users of the cluster choose names, which must not control the terminal.

use crate::failure::Failure;
use console::{Alignment, Style, measure_text_width, pad_str};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use std::io::{ErrorKind, Write};

/// Space between two columns.
const GAP: &str = "   ";

/// Escapes control characters, and those that change the direction of text or break lines.
pub fn printable(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    for character in text.chars() {
        if controls_terminal(character) {
            printable.extend(character.escape_default());
        } else {
            printable.push(character);
        }
    }
    printable
}

/// Like [`printable`], for indented JSON. Its encoders escape only the characters below the space.
pub fn printable_json(json: &str) -> String {
    let mut printable = String::with_capacity(json.len());
    for character in json.chars() {
        if character > ' ' && controls_terminal(character) {
            printable.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            printable.push(character);
        }
    }
    printable
}

fn controls_terminal(character: char) -> bool {
    let is_layout = matches!(
        character,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    );
    character.is_control() || is_layout
}

/// A line of a diff, [`printable`], and in the color of its sign on a terminal.
pub fn diff_line(line: &str) -> String {
    let color = match line.chars().next() {
        Some('+') => Style::new().green(),
        Some('-') => Style::new().red(),
        _ => Style::new().dim(),
    };
    color.apply_to(printable(line)).to_string()
}

/// A line for each row, with columns as kubectl aligns them. The cells must be [`printable`].
pub fn columns(rows: &[Vec<String>]) -> Vec<String> {
    let mut widths = vec![0; rows.iter().map(Vec::len).max().unwrap_or_default()];
    for row in rows {
        for (width, cell) in widths.iter_mut().zip(row) {
            *width = measure_text_width(cell).max(*width);
        }
    }

    let line = |row: &Vec<String>| {
        let padded =
            row.iter().zip(&widths).map(|(cell, width)| pad_str(cell, *width, Alignment::Left, None));
        padded.collect::<Vec<_>>().join(GAP).trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// Writes to standard output. It is no error if the reader, such as `head`, has had enough.
pub fn print(text: &str) -> Result<(), Failure> {
    output(text.as_bytes()).map(drop)
}

/// Writes to standard output. Returns whether it is still open.
///
/// # Errors
/// If it can't be written, for example to a file on a full disk.
pub fn output(bytes: &[u8]) -> Result<bool, Failure> {
    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(bytes).and_then(|()| stdout.flush()) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(source) => Err(Failure::System { what: "can't write to standard output", source }),
    }
}

/// Writes to standard error. A failed write is ignored: there is no other place to report it, and a lost remark must
/// not stop a command in the middle of its work.
pub fn print_to_stderr(text: &str) {
    drop(std::io::stderr().write_all(text.as_bytes()));
}

/// Prints a line to standard error. `eprintln!` would panic if the reader has left, or if the disk is full.
#[macro_export]
macro_rules! errln {
    ($($argument:tt)+) => {
        $crate::terminal::print_to_stderr(&(format!($($argument)+) + "\n"))
    };
}

/// Progress bar on standard error, if that is a terminal. It is removed when dropped.
pub fn progress_bar(template: &'static str, message: &'static str, total: u64) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("templates are constants of the program");
    let bar = ProgressBar::new(total).with_style(style.progress_chars("=> "));
    bar.with_message(message).with_finish(ProgressFinish::AndClear)
}

/// Shows work of an unknown length, until the result is dropped.
pub fn spinner(message: &'static str) -> ProgressBar {
    let spinner = progress_bar("{spinner} {msg} {elapsed}", message, 0);
    spinner.enable_steady_tick(std::time::Duration::from_millis(200));
    spinner
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_sequences_and_changes_of_direction_become_text() {
        assert_eq!(printable("é\x1b[2J\n\u{9b}\u{202e}"), r"é\u{1b}[2J\n\u{9b}\u{202e}");
    }

    #[test]
    fn wide_characters_take_two_columns() {
        let rows = [["日本", "a"], ["x", "b"]].map(|row| row.map(str::to_owned).to_vec());

        assert_eq!(columns(&rows), ["日本   a", "x      b"]);
    }
}
