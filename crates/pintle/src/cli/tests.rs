//! Parsing of command lines, help texts and their examples.

use super::*;
use clap::Command;
use std::path::PathBuf;

fn parse(line: &str) -> Result<CliCommand, String> {
    read(line.split(' ').map(OsString::from)).map_err(|failure| failure.to_string())
}

fn output(line: &str) -> String {
    match parse(line) {
        Ok(CliCommand::Print(text)) => text,
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn command_line_definition_is_valid() {
    definition::command(&FlagTable::load()).debug_assert();
}

#[test]
fn time_without_quotes_or_with_a_sign_gets_advice() {
    for (line, advice) in [
        ("pintle history --since 2026-12-28 03:00", "write --since '2026-12-28 03:00'"),
        ("pintle undelete deploy/web --at=20m ago", "write --at '20m ago'"),
        ("pintle revert -A --since -1h", "an age has no sign"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.contains(advice), "{line}: {error}");
    }
    assert!(parse("pintle history --since 03:00 pods").is_ok());
}

#[test]
fn dash_is_no_path_for_output() {
    for command in [
        "ctl snapshot save",
        "ctl snapshot rotate --keep=1",
        "ctl snapshot export backup.db",
        "ctl accept-loss data --save",
        "ctl revoke old.crt --issuer=ca.crt --crl",
        "kubeconfig alice --output",
        "undelete deploy/web --save-plan",
    ] {
        let error = parse(&format!("pintle {command} -")).unwrap_err();
        assert!(error.contains("does not write to standard output"), "{command}: {error}");
        assert!(parse(&format!("pintle {command} ./-")).is_ok(), "{command}");
    }
}

#[test]
fn version_texts() {
    let own = format!("pintle {} (Kubernetes v1.36.2)", env!("CARGO_PKG_VERSION"));
    assert_eq!(output("pintle version"), format!("{own} commit unknown\n"));
    assert_eq!(output("pintle --version"), format!("{own}\n"));
    assert_eq!(output("pintle apiserver --version"), "Kubernetes v1.36.2\n");
    assert_eq!(output("/opt/bin/kube-apiserver --version=raw"), "Kubernetes v1.36.2\n");
}

#[test]
fn help_lists_commands_and_flags() {
    let help = output("pintle --help");
    assert!(help.contains("dev") && help.contains("apiserver") && help.contains("ctl"), "{help}");
    assert!(help.contains("development server"), "{help}");
    assert_eq!(output("pintle"), help);
    assert!(output("pintle apiserver -h").contains("Secure serving flags:"));
    assert!(output("pintle dev --help").contains("--data-dir"));
}

#[test]
fn kube_apiserver_is_an_alias_of_the_command() {
    let Ok(CliCommand::Apiserver(values)) = parse("kube-apiserver --secure_port 7443 --etcd-prefix=") else {
        panic!("not read as the API server's flags");
    };
    assert_eq!((values.int("secure-port"), values.text("etcd-prefix")), (7443, ""));
}

#[test]
fn etcd_and_etcdctl_are_aliases_of_the_storage_commands() {
    assert!(matches!(
        parse("/usr/local/bin/etcd --name=a --snapshot-count=10000"),
        Ok(CliCommand::Storage(_))
    ));
    assert!(output("etcd --version").starts_with("etcd Version: 3.6."));
    let line =
        "etcdctl --cacert=ca.crt --cert=a.crt --key=a.key --endpoints=https://127.0.0.1:2379 member list";
    assert!(matches!(parse(line), Ok(CliCommand::Ctl(_))));
}

#[test]
fn boolean_flags_of_etcdctl_can_have_a_value() {
    let args = |line: &str| match parse(line) {
        Ok(CliCommand::Ctl(args)) => format!("{args:?}"),
        other => panic!("{line}: {other:?}"),
    };
    assert_eq!(
        args("etcdctl get a --prefix=true --keys-only=false --hex=1"),
        args("etcdctl get a --prefix --hex")
    );
    // An argument, and the value of another flag.
    assert!(args("etcdctl put a -- --prefix=true").contains("--prefix=true"));
    assert!(args("etcdctl snapshot restore a --data-dir=b --name=true").contains("\"true\""));
    assert!(parse("etcdctl get a --prefix=maybe").unwrap_err().contains("--prefix"));
}

#[test]
fn usage_errors_have_a_hint() {
    assert_eq!(
        parse("pintle apiserver --no-such=1").unwrap_err(),
        "unknown flag: --no-such\nhelp: `pintle apiserver --help` lists the flags"
    );
    assert!(parse("pintle serve").unwrap_err().contains("unrecognized subcommand 'serve'"));
    assert!(parse("pintle dev --port=x").unwrap_err().contains("invalid value 'x' for '--port <PORT>'"));
}

#[test]
fn mistyped_flags_get_a_suggestion() {
    for (line, meant) in [
        ("pintle apiserver --etcd-server=a", "etcd-servers"),
        ("pintle apiserver --secure_prot 1", "secure-port"),
        ("pintle apiserver --tls-cert a", "tls-cert-file"),
        ("kube-apiserver -etcd-server=a", "etcd-servers"),
        ("pintle storage --datadir a", "data-dir"),
        ("etcd -listen_client_urls=a", "listen-client-urls"),
        ("etcd --nmae=a", "name"),
        ("pintle ctl get a --endpoint b", "endpoints"),
        ("pintle ctl member list -endpoints=b", "endpoints"),
        ("pintle dev --in-memroy", "in-memory"),
        ("pintle top -sort cpu", "sort"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.contains(&format!("exists: '--{meant}'")), "{line}: {error}");
    }
}

/// A command and all below it, at the narrowest width.
fn all_commands() -> Vec<Command> {
    let mut program = definition::command(&FlagTable::load()).term_width(definition::HELP_WIDTH_MIN);
    program.build();

    let mut commands = Vec::new();
    let mut pending = vec![program];
    while let Some(command) = pending.pop() {
        pending.extend(command.get_subcommands().cloned());
        commands.push(command);
    }
    commands
}

#[test]
fn short_help_fits_on_two_screens() {
    const SCREEN_LINES: usize = 40;

    for mut command in all_commands() {
        let help = command.render_help().to_string();
        let lines = help.lines().count();
        assert!(lines <= 2 * SCREEN_LINES, "{lines} lines; set `hide_short_help` on rare flags:\n{help}");
    }
}

#[test]
fn short_help_of_the_servers_has_their_common_flags() {
    for (command, common) in [("apiserver", short_help::APISERVER), ("storage", short_help::STORAGE)] {
        let help = output(&format!("pintle {command} -h"));
        for name in common {
            assert!(help.contains(&format!("  --{name}")), "{command} lacks --{name}");
        }
    }
}

#[test]
fn long_help_has_all_flags() {
    for mut command in all_commands() {
        let help = command.render_long_help().to_string();
        for flag in command.get_arguments().filter(|flag| !flag.is_hide_set() && !flag.is_positional()) {
            assert!(help.contains(&flag.to_string()), "{command} lacks {flag}");
        }
    }
}

/// The indented lines of the text after the flags.
fn example_lines(command: &Command) -> Vec<String> {
    let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    text.lines().filter(|line| line.starts_with(' ')).map(str::to_owned).collect()
}

#[test]
fn examples_are_not_wrapped() {
    let mut wrapped = Vec::new();
    for mut command in all_commands() {
        let examples = example_lines(&command);
        for help in [command.render_help().to_string(), command.render_long_help().to_string()] {
            let is_intact = |example: &String| help.lines().any(|line| line == example);
            wrapped.extend(examples.iter().filter(|example| !is_intact(example)).cloned());
        }
    }

    assert!(wrapped.is_empty(), "break these lines with a backslash: {wrapped:#?}");
}

#[test]
fn examples_are_valid_command_lines() {
    let lines: Vec<String> = all_commands().iter().flat_map(example_lines).collect();
    let text = lines.join("\n").replace("\\\n", " ");

    let programs = text.split(['\n', '|', '>', '(', ')']).map(str::trim);
    let examples: Vec<&str> = programs.filter(|program| program.starts_with("pintle ")).collect();
    assert!(examples.len() > 40, "{examples:#?}");

    for example in examples {
        let words = pintle_call(example).expect(example);
        if let Err(failure) = read(words.into_iter().map(OsString::from)) {
            panic!("{example}: {failure}");
        }
    }
}

/// The README and all pages of the manual, except the one that is generated from the parser.
fn pages() -> Vec<PathBuf> {
    let mut pages = vec![pintle_skip::repository().join("README.md")];
    for directory in ["start", "install", "guides", "operations", "reference", "internals"] {
        let entries = std::fs::read_dir(pintle_skip::repository().join("docs").join(directory)).unwrap();
        pages.extend(entries.map(|entry| entry.unwrap().path()));
    }
    pages.retain(|path| path.extension().is_some_and(|suffix| suffix == "md") && !path.ends_with("flags.md"));
    pages
}

/// The words of the call of `pintle` in a line of a code block, as a shell would pass them.
fn pintle_call(line: &str) -> Option<Vec<&str>> {
    // Every second part is quoted.
    let parts = line.split(['\'', '"']).enumerate();
    let words = parts.flat_map(|(index, part)| match index % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part],
    });

    let is_prefix = |word: &&str| ["$", "sudo"].contains(word) || word.contains('=');
    let is_end = |word: &&str| word.starts_with(['#', '|', '>', '&']) || word.starts_with("$(cat");
    let words = words.skip_while(is_prefix).take_while(|word| !is_end(word)).filter(|word| *word != "...");
    let words: Vec<&str> = words.map(|word| if word == "ID" { "8e9e05c5" } else { word }).collect();

    // The output of `pintle version` is no call.
    let is_call = matches!(words[..], ["pintle", command, ..] if !command.starts_with(char::is_numeric));
    is_call.then_some(words)
}

#[test]
fn commands_of_the_manual_are_valid_command_lines() {
    let mut calls = 0;
    let mut invalid = Vec::new();
    for page in pages() {
        let mut text =
            std::fs::read_to_string(&page).unwrap().replace("\\\n", " ").replace("$IP", "10.0.0.1");
        text = text.replace("$storage", "storage.test").replace("$events", "events.test");
        // The parser would take these arguments from the variable, which a test can't set for its own process.
        if text.contains("export PINTLE_ARCHIVE=") {
            text = text.replace("archive run", "archive run archive");
            text = text.replace("tenant restore", "tenant restore --from archive");
        }

        for words in text.lines().filter_map(pintle_call) {
            calls += 1;
            if let Err(failure) = read(words.iter().map(OsString::from)) {
                invalid.push(format!("{}: {}\n{failure}", page.display(), words.join(" ")));
            }
        }
    }

    assert!(calls > 100, "only {calls} commands were found");
    assert!(invalid.is_empty(), "{}", invalid.join("\n\n"));
}

#[test]
fn completions_have_the_commands_and_flags() {
    for shell in ["bash", "zsh", "fish"] {
        let script = output(&format!("pintle completion {shell}"));

        for word in ["preflight", "move-leader", "in-memory", "etcd-servers"] {
            assert!(script.contains(word), "{shell} lacks {word}");
        }
    }
}

#[test]
fn help_is_also_a_command() {
    assert_eq!(output("pintle help dev"), output("pintle dev --help"));
    assert_eq!(output("etcdctl help member add"), output("etcdctl member add --help"));
}
