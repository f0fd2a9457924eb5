//! Generates `docs/reference/flags.md`. It reads the definitions, not the rendered help, which depends on the
//! terminal and the environment.
//!
//! The man page `deploy/pintle.1` is checked in too, so that neither `cargo dev` nor xtask compiles clap_mangen.

use super::definition;
use crate::flags::FlagTable;
use crate::flags::support::support;
use crate::storage::config::{Effect, unimplemented_flags};
use clap::{Arg, ArgAction, Command};
use pintle_testkit::generated_page;

const APISERVER_SUPPORT: &str = "\
Each flag of kube-apiserver is implemented, or ignored with a warning in the log. None is rejected, but a value is if
ignoring it would be less secure: see [compatibility](compatibility.md). kube-apiserver lacks those marked \"Pintle only\".";

#[test]
fn flag_reference_is_current() {
    let mut program = definition::command(&FlagTable::load());
    program.build();

    let mut blocks = vec![subcommand_table(&program)];
    let shared =
        program.find_subcommand("history").unwrap().get_arguments().filter(|argument| is_shared(argument));
    blocks.push("## Shared flags".to_owned());
    blocks.push(table(&["flag", "default", "description"], shared.map(argument_row)));

    for command in subcommands(&program) {
        describe(command, &program, &mut blocks);
    }
    generated_page::assert_current("flags.md", &blocks);
}

/// Adds the section of a command, and those of its subcommands.
fn describe(command: &Command, parent: &Command, blocks: &mut Vec<String>) {
    let name = full_name(command);
    let level = if parent.get_name() == "pintle" { "##" } else { "###" };
    blocks.push(format!("{level} {name}"));
    blocks.push(format!("{}.", description(command)));
    blocks.push(code_block(&usage(command)));

    let arguments = command.get_arguments().filter(|argument| is_own(argument, parent));
    let (shared, arguments): (Vec<&Arg>, Vec<&Arg>) = arguments.partition(|argument| is_shared(argument));
    if !shared.is_empty() {
        let names =
            Vec::from_iter(shared.iter().map(|argument| format!("`--{}`", argument.get_long().unwrap())));
        blocks.push(format!("[Shared flags](#shared-flags): {}.", names.join(", ")));
    }

    if name == "pintle apiserver" {
        blocks.extend(apiserver_tables(command));
    } else if !arguments.is_empty() {
        blocks.push(table(&["flag", "default", "description"], arguments.into_iter().map(argument_row)));
    }
    if name == "pintle storage" {
        blocks.extend(etcd_tables());
    }

    if command.has_subcommands() {
        blocks.push(subcommand_table(command));
    }
    for subcommand in subcommands(command) {
        describe(subcommand, command, blocks);
    }
}

pub(super) fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set() && command.get_name() != "help")
}

fn subcommand_table(command: &Command) -> String {
    let row = |command: &Command| {
        let anchor = full_name(command).replace(' ', "-");
        let names: Vec<&str> =
            [command.get_name()].into_iter().chain(command.get_visible_aliases()).collect();
        vec![format!("[`{}`](#{anchor})", names.join("`, `")), description(command)]
    };
    table(&["command", "description"], subcommands(command).map(row))
}

pub(super) fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap()
}

fn description(command: &Command) -> String {
    escaped(&command.get_about().unwrap().to_string())
}

pub(super) fn usage(command: &Command) -> String {
    let usage = command.clone().render_usage().to_string();
    let lines: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    lines.join("\n")
}

/// Whether an argument is listed with this command: clap copies global ones into all subcommands.
pub(super) fn is_own(argument: &Arg, parent: &Command) -> bool {
    let is_help = matches!(argument.get_action(), ArgAction::Help);
    let is_inherited = parent.get_arguments().any(|other| other.is_global_set() && other == argument);
    !is_help && !is_inherited && !argument.is_hide_set()
}

/// Whether several commands have this flag with one meaning, so that the page describes it once.
fn is_shared(argument: &Arg) -> bool {
    let is_listed =
        matches!(argument.get_long(), Some("kubeconfig" | "context" | "server" | "archive-key-file"));
    is_listed && argument.is_global_set()
}

fn argument_row(argument: &Arg) -> Vec<String> {
    let mut defaults = Vec::new();
    if argument.get_action().takes_values() {
        defaults.extend(argument.get_default_values().iter().map(|value| value.to_string_lossy()));
    }

    vec![syntax(argument), code(&defaults.join(",")), argument_description(argument)]
}

/// All names of a flag, with its value: `-o`, `--output <FORMAT>`.
fn syntax(argument: &Arg) -> String {
    let shorts = argument.get_short_and_visible_aliases().unwrap_or_default();
    let longs = argument.get_long_and_visible_aliases().unwrap_or_default();
    let shorts = shorts.iter().map(|short| format!("-{short}"));
    let mut names: Vec<String> = shorts.chain(longs.iter().map(|long| format!("--{long}"))).collect();

    // clap prints the first long name, or else the short one, with the value.
    let with_value = argument.to_string();
    let printed_name = with_value.split([' ', '[', '=']).next().unwrap();
    names.retain(|name| name != printed_name);
    names.push(with_value);

    names.iter().map(|name| code(name)).collect::<Vec<_>>().join(", ")
}

fn argument_description(argument: &Arg) -> String {
    let help = argument.get_long_help().or(argument.get_help());
    let help = help.unwrap_or_else(|| panic!("{argument} has no help text"));
    let mut sentences = vec![escaped(help.to_string().trim_end_matches('.'))];

    let values = argument.get_possible_values();
    if argument.get_action().takes_values() && !values.is_empty() {
        let visible = values.iter().filter(|value| !value.is_hide_set());
        let names: Vec<String> = visible.map(|value| code(value.get_name())).collect();
        sentences.push(format!("Values: {}", names.join(", ")));
    }
    if let Some(variable) = argument.get_env() {
        sentences.push(format!("Variable: `{}`", variable.display()));
    }
    if argument.is_global_set() {
        sentences.push("Global".to_owned());
    }
    sentences.join(". ")
}

/// A table for each flag group of kube-apiserver.
fn apiserver_tables(command: &Command) -> Vec<String> {
    let flags = FlagTable::load();
    let flags: Vec<_> = flags.iter().collect();

    let mut blocks = vec![APISERVER_SUPPORT.to_owned()];
    for group in flags.chunk_by(|flag, next| flag.group == next.group) {
        let rows = group.iter().map(|flag| {
            let argument = command.get_arguments().find(|argument| argument.get_id() == flag.name).unwrap();
            let support = support(flag.name);
            let status = if !support.is_implemented() {
                "ignored"
            } else if flag.is_own() {
                "Pintle only"
            } else {
                "implemented"
            };
            vec![syntax(argument), code(flag.default), status.to_owned(), escaped(&support.description())]
        });

        blocks.push(format!("### {} flags", group[0].group));
        blocks.push(table(&["flag", "default", "support", "description"], rows));
    }
    blocks
}

/// The flags of etcd that `pintle storage` does not implement. Those with the same reason share a row.
fn etcd_tables() -> [String; 2] {
    let flags = unimplemented_flags();

    let rows = flags.chunk_by(|flag, next| flag.effect == next.effect).map(|alike| {
        let names: Vec<String> = alike.iter().map(|flag| format!("`--{}`", flag.name)).collect();
        let (status, reason) = match alike[0].effect {
            Effect::Implemented => unreachable!("these flags are not implemented"),
            Effect::Ignored(reason) => ("ignored".to_owned(), reason),
            Effect::Rejected { except: [], why } => ("rejected if set".to_owned(), why),
            Effect::Rejected { except, why } => (format!("rejected unless `{}`", except.join("`, `")), why),
        };
        vec![names.join(", "), status, escaped(reason)]
    });

    ["### Other flags of etcd".to_owned(), table(&["flags", "support", "reason"], rows)]
}

fn table(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut lines = vec![format!("| {} |", header.join(" | ")), format!("|{}", "---|".repeat(header.len()))];
    for row in rows {
        let cells: Vec<String> = row.iter().map(|cell| cell.replace('|', r"\|")).collect();
        lines.push(format!("| {} |", cells.join(" | ")));
    }
    lines.join("\n")
}

fn code(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("`{text}`") }
}

fn code_block(text: &str) -> String {
    format!("    {}", text.replace('\n', "\n    "))
}

/// A help text on one line. Outside of its `code`, nothing is taken for Markdown.
fn escaped(text: &str) -> String {
    let mut markdown = String::new();
    let mut is_code = false;
    for character in text.replace("\n\n", " ").chars() {
        match character {
            '`' => is_code = !is_code,
            '*' | '<' | '\\' | '$' if !is_code => markdown.push('\\'),
            _ => {}
        }
        markdown.push(character);
    }
    markdown.replace('\n', " ")
}
