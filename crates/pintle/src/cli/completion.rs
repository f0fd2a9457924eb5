//! `pintle completion`: scripts with which shells complete commands and flags.

use clap::{Args, Command, ValueEnum};

pub(super) const EXAMPLES: &str = "\
Examples:
  In ~/.bashrc:
    source <(pintle completion bash)

  In ~/.zshrc, after compinit:
    source <(pintle completion zsh)

  Once, for fish:
    pintle completion fish > ~/.config/fish/completions/pintle.fish";

/// Arguments of `pintle completion`.
#[derive(Debug, Args)]
pub(super) struct CompletionArgs {
    /// Shell that runs the script
    #[arg(value_enum)]
    shell: Shell,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// The script for the program that `definition` describes.
pub(super) fn script(args: &CompletionArgs, mut definition: Command) -> String {
    let generator = match args.shell {
        Shell::Bash => clap_complete::Shell::Bash,
        Shell::Zsh => clap_complete::Shell::Zsh,
        Shell::Fish => clap_complete::Shell::Fish,
    };

    let mut script = Vec::new();
    clap_complete::generate(generator, &mut definition, "pintle", &mut script);
    String::from_utf8(script).expect("the script is made of strings")
}
