//! Each command and flag of an earlier release is still in the help, unless the changelog says what replaces it.

use super::{fixture, releases};
use crate::support::run;
use pintle_tests::pintle;
use std::collections::{BTreeMap, BTreeSet};

#[tokio::test]
async fn commands_and_flags_are_still_there() {
    let mut problems = Vec::new();
    for (subcommands, flags) in released_flags() {
        let name = subcommands.join(" ");
        let mut arguments: Vec<&str> = subcommands.iter().map(String::as_str).collect();
        arguments.push("--help");
        let help = run(pintle(), &arguments).await;
        if help.code != Some(0) {
            problems.push(format!("pintle {name}: no such command"));
            continue;
        }

        let words: BTreeSet<&str> = help.stdout.split(|letter| !is_in_flag(letter)).collect();
        let gone = flags.iter().filter(|flag| !words.contains(flag.as_str()) && !is_announced(flag));
        problems.extend(gone.map(|flag| format!("pintle {name}: {flag} is gone")));
    }

    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn is_announced(flag: &str) -> bool {
    let says_so = |line: &str| line.contains(&format!(" {flag}`")) && line.contains("The flag is gone");
    include_str!("../../../CHANGELOG.md").lines().any(says_so)
}

/// The flags of each command, in any release.
fn released_flags() -> BTreeMap<Vec<String>, BTreeSet<String>> {
    let mut commands: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for release in releases() {
        let text = std::fs::read_to_string(fixture(&release, "commands.txt")).unwrap();
        assert!(text.lines().count() > 100, "{release} has too few commands");

        for line in text.lines() {
            let words = line.split_whitespace().skip(1).map(str::to_owned);
            let (flags, subcommands): (Vec<_>, Vec<_>) = words.partition(|word| word.starts_with("--"));
            commands.entry(subcommands).or_default().extend(flags);
        }
    }
    commands
}

fn is_in_flag(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '-' | '_')
}
