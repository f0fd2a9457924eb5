//! Generates `deploy/pintle.1`, one man page for all commands. A test does it, so that neither the program nor the
//! packaging has to compile clap_mangen.

use super::definition;
use super::reference::{full_name, is_own, subcommands, usage};
use crate::flags::FlagTable;
use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use pintle_testkit::generated_page;
use std::io::{self, Write};

/// It has no version, so that a release does not change the page. Hyphenation is off, because it would split flags.
const BEGINNING: &str = r#".\" Generated: PINTLE_UPDATE_DOCS=1 cargo tests --lib reference_is_current
.TH PINTLE 1
.nh
.ad l
"#;
/// What the definitions of the commands don't say, such as exit statuses and files.
const ENDING: &str = include_str!("../../data/man-page-ending.roff");

#[test]
fn man_page_reference_is_current() {
    let mut program = definition::command(&FlagTable::load());
    program.build();
    let man = Man::new(program.clone());

    let mut page = format!("{BEGINNING}{}", preamble());
    page += &section(&man, Man::render_name_section);
    page += &section(&man, Man::render_synopsis_section);
    page += &overview(&program);
    for command in subcommands(&program) {
        page += &describe(command, &program);
    }
    page += ENDING;

    generated_page::assert_file_current("deploy/pintle.1", &page);
}

/// The list of commands. That of clap_mangen would refer to a separate page for each.
fn overview(program: &Command) -> String {
    let mut roff = Roff::new();
    roff.control("SH", ["COMMANDS"]);
    for command in subcommands(program) {
        roff.control("TP", []);
        roff.text([bold(command.get_name())]);
        roff.text([roman(command.get_about().unwrap().to_string())]);
    }
    without_preamble(&roff.render())
}

/// The section of a command, and those of its subcommands.
fn describe(command: &Command, parent: &Command) -> String {
    let with_own_flags = command.clone().override_usage(usage(command)).mut_args(|flag| {
        let is_listed = is_own(&flag, parent);
        // clap_mangen leaves out the description of a flag that `-h` lacks.
        flag.hide(!is_listed).hide_short_help(false)
    });
    let man = Man::new(with_own_flags);

    let mut text = format!(".SH \"{}\"\n", full_name(command).to_uppercase());
    text += &section(&man, Man::render_description_section).replace(".SH DESCRIPTION\n", "");
    text += &section(&man, Man::render_synopsis_section).replace(".SH SYNOPSIS", ".PP");
    text += &section(&man, Man::render_options_section).replace(".SH ", ".SS ");
    text += &examples(command);

    for subcommand in subcommands(command) {
        text += &describe(subcommand, command);
    }
    text
}

/// The text after the flags. clap_mangen would wrap the examples in it, which then can't be copied.
fn examples(command: &Command) -> String {
    let Some(text) = command.get_after_long_help().or(command.get_after_help()) else { return String::new() };
    let text = text.to_string();
    let lines: Vec<&str> = text.lines().collect();

    let mut roff = Roff::new();
    roff.control("PP", []);
    for block in lines.chunk_by(|line, next| is_example(line) == is_example(next)) {
        roff.control(if is_example(block[0]) { "nf" } else { "fi" }, []);
        roff.text([roman(block.join("\n"))]);
    }
    roff.control("fi", []);
    without_preamble(&roff.render())
}

/// Longer indented lines are lists of flags.
fn is_example(line: &str) -> bool {
    line.starts_with(' ') && line.len() <= definition::HELP_WIDTH_MIN
}

fn section(man: &Man, render: fn(&Man, &mut dyn Write) -> io::Result<()>) -> String {
    let mut text = Vec::new();
    render(man, &mut text).unwrap();
    without_preamble(&String::from_utf8(text).unwrap())
}

/// Definitions that precede every rendered part. The page needs them once.
fn preamble() -> String {
    Roff::new().render()
}

fn without_preamble(text: &str) -> String {
    text.replace(&preamble(), "")
}
