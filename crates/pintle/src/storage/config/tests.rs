//! Normalized arguments and log lines for each source of the configuration.

use super::*;

fn read(line: &str, environment: &[(&str, &str)]) -> Result<Configuration, String> {
    let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    let environment = environment.iter().map(|(name, value)| (OsString::from(name), OsString::from(value)));
    Configuration::read(&arguments, environment).map_err(|failure| failure.to_string())
}

fn words(line: &str) -> String {
    read(line, &[]).unwrap().words.join(" ")
}

#[test]
fn arguments_are_parsed_in_go_syntax() {
    let cases = [
        ("--name a --data-dir=b", "--name=a --data-dir=b"),
        ("-name a -data-dir=b", "--name=a --data-dir=b"),
        ("--client-cert-auth --name=a", "--client-cert-auth=true --name=a"),
        ("--client-cert-auth=false", "--client-cert-auth=false"),
        ("--name a --name b", "--name=b"),
        ("--listen-peer-urls a --listen-peer-urls b,c", "--listen-peer-urls=a,b,c"),
        ("--cert-file= --name a", "--name=a"),
        ("-v4", "--v=4"),
        ("-v=4", "--v=4"),
        ("-v 4", "--v=4"),
        ("--name a --help", "--help"),
    ];
    for (line, expected) in cases {
        assert_eq!(words(line), expected, "{line}");
    }
}

#[test]
fn appended_list_flag_has_one_warning() {
    let log_lines = |line: &str| read(line, &[]).unwrap().log_lines;
    let warning =
        "--cipher-suites is given more than once, and all its values are used; etcd would use only the last";

    assert_eq!(
        log_lines("--cipher-suites a --cipher-suites b --cipher-suites c"),
        [LogLine::Warning(warning.to_owned())]
    );
    // These mean the same to etcd.
    assert_eq!(log_lines("--cipher-suites a,b --name a --name b"), []);
    assert_eq!(log_lines("--cipher-suites a --cipher-suites= --cipher-suites b"), []);
}

/// The flags that kubeadm 1.30 and 1.34 set.
#[test]
fn flags_of_kubeadm_are_accepted() {
    let line = "--client-cert-auth=true --snapshot-count=10000 --experimental-initial-corrupt-check=true \
                --experimental-watch-progress-notify-interval=5s --feature-gates=InitialCorruptCheck=true";
    let configuration = read(line, &[]).unwrap();
    assert_eq!(configuration.words, ["--client-cert-auth=true", "--watch-progress-notify-interval=5s"]);

    let about = |flag: &str| {
        let found = |note: &&LogLine| matches!(note, LogLine::Info(text) if text.starts_with(flag) && text.contains("no effect"));
        configuration.log_lines.iter().filter(found).count()
    };
    let flags = ["--snapshot-count", "--experimental-initial-corrupt-check", "feature gate Initial"];
    assert_eq!(flags.map(about), [1, 1, 1], "{configuration:?}");
}

#[test]
fn insecure_flags_are_rejected_unless_they_are_off() {
    for line in [
        "--auto-tls",
        "--peer-auto-tls=true",
        "--discovery-srv=example.com",
        "--wal-dir=/wal",
        "--force-new-cluster",
    ] {
        assert!(read(line, &[]).unwrap_err().contains("is not supported: "), "{line}");
    }
    for line in ["--auto-tls=false", "--wal-dir=", "--proxy off"] {
        assert_eq!(read(line, &[]).unwrap().words, [""; 0], "{line}");
    }
}

#[test]
fn errors_contain_the_flag() {
    let cases = [
        ("--no-such=1", "unknown flag: --no-such\n"),
        ("--snapshot-count=many", "invalid value for --snapshot-count: expected a whole number\n"),
        ("--client-cert-auth=maybe", "invalid value for --client-cert-auth: expected true or false\n"),
        ("--name", "--name requires a value\n"),
        ("start", "\"start\" is not a flag\n"),
        ("--feature-gates=Nonsense=true", "--feature-gates: unknown feature gate \"Nonsense\"\n"),
    ];
    for (line, expected) in cases {
        let error = read(line, &[]).unwrap_err();
        assert!(error.starts_with(expected), "{line}: {error}");
    }
}

#[test]
fn command_line_has_precedence_over_the_environment() {
    let environment = [
        ("ETCD_NAME", "b"),
        ("ETCD_INITIAL_CLUSTER_STATE", "existing"),
        ("ETCD_CLIENT_CERT_AUTH", "true"),
        ("ETCD_DATA_DIR", ""),
        ("ETCDCTL_ENDPOINTS", "x"),
        ("ETCD_UNSUPPORTED_ARCH", "arm64"),
        ("ETCD_DISCOVERY_PASSWORD", "secret"),
        ("ETCD_NONSENSE", "secret"),
        ("PATH", "/bin"),
    ];

    let configuration = read("--name a", &environment).unwrap();
    assert_eq!(
        configuration.words,
        ["--name=a", "--client-cert-auth=true", "--initial-cluster-state=existing"]
    );

    let log_lines = format!("{:?}", configuration.log_lines);
    assert!(
        log_lines
            .contains("used: ETCD_CLIENT_CERT_AUTH, ETCD_DISCOVERY_PASSWORD, ETCD_INITIAL_CLUSTER_STATE\""),
        "{log_lines}"
    );
    assert!(log_lines.contains("sets the same flags: ETCD_NAME\""), "{log_lines}");
    assert!(log_lines.contains("no flag has their name: ETCD_NONSENSE\""), "{log_lines}");
    assert!(!log_lines.contains("secret"), "{log_lines}");
}

#[test]
fn configuration_file_replaces_all_other_sources() {
    let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    std::fs::write(&file, "name: three\nclient-transport-security:\n  client-cert-auth: true\n").unwrap();
    let path = file.display().to_string();

    for (line, variable) in
        [(format!("--name one --config-file={path}"), ""), ("--name one".to_owned(), &*path)]
    {
        let configuration = read(&line, &[("ETCD_DATA_DIR", "two"), ("ETCD_CONFIG_FILE", variable)]).unwrap();
        assert_eq!(configuration.words, ["--client-cert-auth=true", "--name=three"]);
        assert_eq!(configuration.log_lines.len(), 1, "{configuration:?}");
    }

    file.close().unwrap();
    assert!(read(&format!("--config-file={path}"), &[]).unwrap_err().contains("No such file"));
}

#[test]
fn variable_allows_open_storage_unless_a_flag_decides() {
    let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    std::fs::write(&file, "name: a\n").unwrap();
    let words = |line: &str, value: &str| {
        read(line, &[("PINTLE_ALLOW_OPEN_STORAGE", value)]).map(|read| read.words.join(" "))
    };

    let from_file = words(&format!("--config-file={}", file.display()), "true");
    assert_eq!(from_file.unwrap(), "--name=a --allow-open-storage=true");
    assert_eq!(words("--allow-open-storage=false", "true").unwrap(), "--allow-open-storage=false");
    assert_eq!(words("", "").unwrap(), "");
    assert!(words("", "yes").unwrap_err().starts_with("invalid value for PINTLE_ALLOW_OPEN_STORAGE"));
}

/// A flag with its name of etcd 3.5 has precedence over the variable with its name of etcd 3.6.
#[test]
fn experimental_name_and_current_name_are_the_same_flag() {
    let configuration =
        read("--experimental-corrupt-check-time=1h", &[("ETCD_CORRUPT_CHECK_TIME", "2h")]).unwrap();
    assert_eq!(configuration.words, ["--corrupt-check-time=1h"]);
}

#[test]
fn errors_contain_the_environment_variable() {
    let error = read("", &[("ETCD_AUTO_TLS", "true")]).unwrap_err();
    assert!(error.starts_with("ETCD_AUTO_TLS is not supported: "), "{error}");
}

#[test]
fn flag_names_are_unique() {
    let flags = EtcdFlags::load();
    let mut names: Vec<&str> = flags.names().collect();
    names.sort_unstable();
    let all = names.len();
    names.dedup();
    assert_eq!(names.len(), all);
}
