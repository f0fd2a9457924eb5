//! Flags of kube-apiserver, from its `--help`: name, type and default, by group.

use crate::failure::Failure;

/// Flag that clap adds itself.
const NOT_A_FACT: &str = "help";
/// Column at which the name of a flag begins.
const NAME_COLUMN: usize = 6;

/// Generates the table.
pub(super) fn make(help: &str) -> Result<String, Failure> {
    let mut text = String::new();
    let mut lines = (1..).zip(help.lines()).skip_while(|(_, line)| !line.ends_with(" flags:")).peekable();
    while let Some((number, line)) = lines.next() {
        if let Some(group) = line.strip_suffix(" flags:") {
            text.push_str(&format!("group {group}\n"));
        } else if let Some(flag) = line.get(NAME_COLUMN..).and_then(|rest| rest.strip_prefix("--")) {
            let (heading, mut usage) = flag.split_once("  ").unwrap_or((flag, ""));
            while let Some((_, more)) = lines.next_if(|(_, line)| is_continuation(line)) {
                // The default is in the last line of the usage.
                if !more.trim().is_empty() {
                    usage = more;
                }
            }

            let (name, ty) = heading.split_once(' ').unwrap_or((heading, "bool"));
            if name != NOT_A_FACT {
                text.push_str(format!("  {name} {} {}", kind(ty), bare(default(usage))).trim_end());
                text.push('\n');
            }
        } else if !line.trim().is_empty() {
            let reason = format!("line {number} of `kube-apiserver --help` is no group and no flag");
            return Err(Failure::Found(reason));
        }
    }

    if text.is_empty() {
        return Err(Failure::Found("`kube-apiserver --help` lists no flags".to_owned()));
    }
    Ok(text)
}

fn is_continuation(line: &str) -> bool {
    line.bytes().take(NAME_COLUMN + 1).all(|byte| byte == b' ')
}

/// Default at the end of the last line of a usage.
fn default(usage: &str) -> &str {
    let usage = usage.split(" (DEPRECATED: ").next().unwrap_or(usage).trim_end();
    usage.rsplit_once(" (default ").and_then(|(_, rest)| rest.strip_suffix(')')).unwrap_or_default()
}

/// Type name without the syntax that some contain: `version[=true]`, `pattern=N,...`.
fn kind(published: &str) -> &str {
    published.split(['[', '=']).next().unwrap_or(published)
}

/// Default as it is typed on a command line: without quotes and brackets.
fn bare(default: &str) -> &str {
    let unquoted = default.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let listed = default.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    unquoted.or(listed).unwrap_or(default)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HELP: &str = "\
Serves toys.

Toy flags:

      --colors strings     Which ones (default is a matter of taste). Like
                           --colors=red (default [red,blue])
  -s, --shelf string       Where. (default \"/top\") (DEPRECATED: use none)
      --spin               Whether.
      --tags pairs         Which. (default [])

Global flags:

  -h, --help               This text.
      --loud level[=true]  How much.
";

    #[test]
    fn reads_names_types_and_defaults() {
        let expected = "group Toy\n  colors strings red,blue\n  shelf string /top\n  spin bool\n  tags pairs\n\
                        group Global\n  loud level\n";
        assert_eq!(make(HELP).unwrap(), expected);
    }

    #[test]
    fn unknown_line_is_an_error() {
        let error = make(&format!("{HELP}See also\n")).unwrap_err();
        assert_eq!(error.to_string(), "line 15 of `kube-apiserver --help` is no group and no flag");
    }
}
