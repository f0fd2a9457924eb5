//! The commands and flags of etcdctl and etcdutl 3.6 that `pintle ctl` does not implement. docs/reference/compatibility.md
//! lists them too.

use Kind::{Switch, WithValue};
use Treatment::{Ignored, Refused};
use pintle_command::failure::Failure;
use pintle_command::go_syntax;
use std::path::Path;

const USE_ETCDCTL: &str = "use etcd's own etcdctl, which works with Pintle's members";
const NAME_ENDPOINTS: &str = "list the members in --endpoints";
/// Stands for the command of a global flag.
const ANY: &str = "";

const FLAGS: [UnsupportedFlag; 18] = [
    flag(ANY, "--debug", Switch, Ignored),
    flag(ANY, "--keepalive-time", WithValue, Ignored),
    flag(ANY, "--keepalive-timeout", WithValue, Ignored),
    flag(ANY, "--max-request-bytes", WithValue, Ignored),
    flag(ANY, "--max-recv-bytes", WithValue, Ignored),
    flag(ANY, "--insecure-discovery", Switch, Ignored),
    flag(ANY, "--insecure-skip-tls-verify", Switch, Refused("verify the member with --cacert")),
    flag(ANY, "--discovery-srv", WithValue, Refused(NAME_ENDPOINTS)),
    flag(ANY, "-d", WithValue, Refused(NAME_ENDPOINTS)),
    flag(ANY, "--discovery-srv-name", WithValue, Refused(NAME_ENDPOINTS)),
    flag("del", "--range", Switch, Ignored),
    flag("watch", "--interactive", Switch, Refused(USE_ETCDCTL)),
    flag("watch", "-i", Switch, Refused(USE_ETCDCTL)),
    flag("watch", "--progress-notify", Switch, Refused(USE_ETCDCTL)),
    flag(
        "defrag",
        "--data-dir",
        WithValue,
        Refused("start the member, and run `pintle ctl defrag` with its endpoint"),
    ),
    // A file without a hash is always accepted, with a warning. One with a wrong hash never is.
    flag("snapshot restore", "--skip-hash-check", Switch, Ignored),
    flag("snapshot restore", "--initial-memory-map-size", WithValue, Ignored),
    flag(
        "snapshot restore",
        "--wal-dir",
        WithValue,
        Refused("leave it out; the log is a part of --data-dir"),
    ),
];

#[derive(Clone, Copy)]
pub(super) struct UnsupportedFlag {
    command: &'static str,
    name: &'static str,
    kind: Kind,
    treatment: Treatment,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Switch,
    WithValue,
}

#[derive(Clone, Copy)]
enum Treatment {
    Ignored,
    /// Unless it is false or empty. Has what to use instead.
    Refused(&'static str),
}

const fn flag(
    command: &'static str,
    name: &'static str,
    kind: Kind,
    treatment: Treatment,
) -> UnsupportedFlag {
    UnsupportedFlag { command, name, kind, treatment }
}

impl UnsupportedFlag {
    pub(super) fn find(command: &str, name: &str) -> Option<UnsupportedFlag> {
        FLAGS.into_iter().find(|flag| flag.name == name && [ANY, command].contains(&flag.command))
    }

    pub(super) fn takes_value(name: &str) -> bool {
        FLAGS.iter().any(|flag| flag.name == name && flag.kind == WithValue)
    }

    pub(super) fn check(self, value: Option<&str>) -> Result<(), Failure> {
        let is_unset = match self.kind {
            Switch => value.and_then(go_syntax::bool) == Some(false),
            WithValue => value == Some(""),
        };
        match self.treatment {
            Refused(advice) if !is_unset => Err(refusal(self.name, advice)),
            _ => Ok(()),
        }
    }
}

/// `command` is the part that `pintle ctl` knows. `after_flags` is empty, or begins with `--`.
pub(super) fn check_command(
    command: &str,
    arguments: &[String],
    after_flags: &[String],
) -> Result<(), Failure> {
    let Some(first) = arguments.first().map(String::as_str) else { return Ok(()) };
    let advice = match (command, first) {
        ("", "txn" | "lock" | "elect" | "make-mirror") => USE_ETCDCTL,
        ("", "downgrade" | "migrate") => {
            "to keep a way back from an upgrade, start the members with --max-cluster-version"
        }
        ("", "completion") => "use `pintle completion`",
        ("check", "perf" | "datascale") if !Path::new(first).is_dir() => USE_ETCDCTL,
        ("hashkv", _) => {
            "`pintle ctl snapshot status FILE` verifies a backup, and `pintle ctl check DIR` a stopped member"
        }
        ("watch", _) if after_flags.len() > 1 => return Err(refusal("watch KEY -- COMMAND", USE_ETCDCTL)),
        _ => return Ok(()),
    };
    Err(refusal(format!("{command} {first}").trim_start(), advice))
}

pub(super) fn check_format(flag: &str, value: Option<&str>) -> Result<(), Failure> {
    match (flag, value) {
        ("-w" | "--write-out", Some("protobuf")) => Err(refusal("--write-out=protobuf", USE_ETCDCTL)),
        _ => Ok(()),
    }
}

fn refusal(what: &str, advice: &str) -> Failure {
    Failure::Usage(format!("`{what}` is not supported\nhelp: {advice}"))
}
