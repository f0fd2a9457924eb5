//! Flags after `--`, which go to each API server. They replace those that `pintle dev` would set.

use crate::flags::{FlagTable, FlagValues, flag_name, normalize};
use pintle_command::failure::Failure;

/// Flags of `pintle apiserver` that would break a development server.
struct Reserved {
    names: &'static [&'static str],
    help: &'static str,
}

const RESERVED: [Reserved; 5] = [
    Reserved { names: &["secure-port"], help: "use --port, before `--`" },
    Reserved { names: &["bind-address"], help: "put it before `--`" },
    Reserved {
        names: &["embedded-storage"],
        help: "choose the storage with --data-dir, --in-memory or --nodes, or run `pintle apiserver`",
    },
    Reserved {
        names: &["client-ca-file", "tls-cert-file", "tls-private-key-file"],
        help: "the kubeconfig files need the generated certificates; for your own, run `pintle apiserver`",
    },
    Reserved { names: &["help", "h", "version"], help: "`pintle apiserver --help` lists the flags" },
];

/// Well-formed flags, each as `--name=value`.
#[derive(Debug)]
pub(super) struct UserFlags(Vec<String>);

impl UserFlags {
    /// # Errors
    /// If a flag is unknown, malformed or reserved.
    pub(super) fn parse(words: &[String]) -> Result<UserFlags, Failure> {
        let flags = normalize(&FlagTable::load(), words)?;

        for name in flags.iter().map(|flag| flag_name(flag)) {
            if let Some(reserved) = RESERVED.iter().find(|reserved| reserved.names.contains(&name)) {
                let help = reserved.help;
                return Err(Failure::Usage(format!(
                    "--{name} can't follow `--` in `pintle dev`\nhelp: {help}"
                )));
            }
        }

        FlagValues::from_words(&flags.iter().map(String::as_str).collect::<Vec<_>>())?;
        Ok(UserFlags(flags))
    }

    /// Whether the flag with this name, without dashes, is among them.
    pub(super) fn has(&self, wanted: &str) -> bool {
        self.0.iter().any(|flag| flag_name(flag) == wanted)
    }

    /// The `defaults` that are not replaced, followed by these flags. Order alone is not enough, because a
    /// repeated list is extended.
    pub(super) fn merge(&self, mut defaults: Vec<String>) -> Vec<String> {
        defaults.retain(|flag| !self.replaces(flag_name(flag)));
        defaults.extend_from_slice(&self.0);
        defaults
    }

    fn replaces(&self, name: &str) -> bool {
        match name {
            "authorization-mode" => self.has(name) || self.has("authorization-config"),
            // The generated public key is needed for as long as its private key signs the tokens.
            "service-account-key-file" => self.has(name) && self.has("service-account-signing-key-file"),
            _ => self.has(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    fn merged(defaults: &str, line: &str) -> String {
        UserFlags::parse(&words(line)).unwrap().merge(words(defaults)).join(" ")
    }

    #[test]
    fn flags_replace_the_defaults_that_they_conflict_with() {
        let defaults = "--v=0 --authorization-mode=Node,RBAC";

        assert_eq!(merged(defaults, "--authorization_mode RBAC"), "--v=0 --authorization-mode=RBAC");
        assert_eq!(merged(defaults, "--authorization-config=a -v4"), "--authorization-config=a --v=4");
    }

    #[test]
    fn key_that_verifies_the_own_tokens_stays() {
        let own = "--service-account-key-file=own";
        let other = "--service-account-key-file=other";

        assert_eq!(merged(own, other), format!("{own} {other}"));
    }

    #[test]
    fn reserved_and_invalid_flags_are_errors() {
        for (line, expected) in [
            ("--secure-port 1", "help: use --port"),
            ("--help", "help: `pintle apiserver --help`"),
            ("-h", "help: `pintle apiserver --help`"),
            ("--no-such", "unknown flag: --no-such"),
            ("--event-tll=1h", "a similar flag exists: '--event-ttl'"),
            ("--event-ttl=soon", "expected a duration"),
        ] {
            let error = UserFlags::parse(&words(line)).unwrap_err().to_string();

            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
