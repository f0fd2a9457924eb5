//! Prints the findings and the summary, and writes each smallest case into a file.
//!
//! The heading of a finding is its cause: Pintle's status code, kube-apiserver's, and the most telling line
//! without its values. The last request is the one that differs. The summary has these columns:
//!
//! ```text
//! accepted      requests to which kube-apiserver responded with 2xx
//! known         cases that a row of data/known.txt explains
//! unconfirmed   cases whose cause did not appear in each further run
//! different     cases with one of the printed causes
//! ```

use crate::Fallible;
use crate::args::Args;
use crate::search::{CONFIRMATIONS, Counts, Finding, Results};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Differing lines that are printed for each server.
const LINES_MAX: usize = 4;
/// Characters that are printed of a line.
const LINE_LENGTH_MAX: usize = 400;

pub(crate) fn print(results: &Results, args: &Args) -> Fallible<()> {
    for (cause, finding) in &results.findings {
        // A cause has the same file in each run.
        let mut hasher = DefaultHasher::new();
        cause.hash(&mut hasher);
        let file = args.output.join(format!("{:08x}.json", hasher.finish() as u32));
        std::fs::create_dir_all(&args.output)?;
        finding.case.write(&file)?;

        print_finding(finding);
        println!("  replay: cargo differences{} --replay {}", args.server_flags(), file.display());
    }

    for cause in &results.unconfirmed {
        println!("\nunconfirmed: {cause}");
    }

    println!("\ngenerator       cases  requests  accepted     known  unconfirmed  different");
    for (generator, counts) in &results.counts {
        let Counts { cases, requests, accepted, known, unconfirmed, different } = counts;
        println!(
            "{generator:11}{cases:10}{requests:10}{accepted:10}{known:10}{unconfirmed:13}{different:11}"
        );
    }
    match results.findings.len() {
        0 => println!("\nno differences"),
        1 => println!("\n1 cause of differences"),
        count => println!("\n{count} causes of differences"),
    }
    Ok(())
}

fn print_finding(finding: &Finding) {
    let difference = &finding.difference;
    println!("\n=== {} (cases: {})", difference.cause, finding.count);
    if finding.confirmations < CONFIRMATIONS {
        let runs = finding.confirmations;
        println!("  time was up after {runs} of {CONFIRMATIONS} runs; replay it to rule out chance");
    }
    for step in &finding.case.steps {
        println!("  {step}");
    }

    let sides = [
        ("kube-apiserver", &difference.expected, &difference.actual),
        ("Pintle", &difference.actual, &difference.expected),
    ];
    for (server, side, other) in sides {
        println!("  {server}: {}", side.status);
        for line in side.lines.iter().take(LINES_MAX) {
            println!("    {}", excerpt(line, &other.lines));
        }
        if side.lines.len() > LINES_MAX {
            println!("    and {} more lines", side.lines.len() - LINES_MAX);
        }
    }
}

/// The part of a long line where it starts to differ from the most similar line of the other server.
fn excerpt(line: &str, others: &[String]) -> String {
    let length = line.chars().count();
    if length <= LINE_LENGTH_MAX {
        return line.to_owned();
    }

    let common = |other: &String| line.chars().zip(other.chars()).take_while(|(a, b)| a == b).count();
    let start = others.iter().map(common).max().unwrap_or(0).saturating_sub(LINE_LENGTH_MAX / 2);
    let part: String = line.chars().skip(start).take(LINE_LENGTH_MAX).collect();
    let before = if start > 0 { "..." } else { "" };
    let after = if start + LINE_LENGTH_MAX < length { "..." } else { "" };
    format!("{before}{part}{after}")
}
