//! Each command and flag of etcdctl and etcdutl 3.6 has one meaning in all positions, or is refused with advice.

const COMPATIBILITY: &str = include_str!("../../../../docs/reference/compatibility.md");

/// Commands with their arguments, and their flags. The global flags stand at the first one.
const LINES: &str = "\
    alarm list: --endpoints=a:1 --debug --write-out=json -w=table --write-out=protobuf --hex --dial-timeout=1s \
        --command-timeout=1s --keepalive-time=1s --keepalive-timeout=1s --max-request-bytes=1 --max-recv-bytes=1 \
        --insecure-transport --insecure-discovery --insecure-skip-tls-verify --cert=c --key=k --cacert=c --user=get \
        --password=p --discovery-srv=d --discovery-srv-name=n
    alarm disarm, auth status, auth enable, auth disable, version, move-leader 1, member remove 1, member promote 1
    check perf, check datascale, completion bash, downgrade cancel, elect e, lock l, make-mirror m, txn, migrate, hashkv FILE
    compaction 1: --physical
    defrag: --cluster --data-dir=d
    del k: --prefix --prev-kv --from-key --range
    endpoint health, endpoint status: --cluster
    endpoint hashkv: --cluster --rev=1
    get k: --consistency=s --order=ASCEND --sort-by=MODIFY --limit=1 --prefix --from-key --rev=1 --keys-only --count-only \
        --print-value-only --min-create-rev=1 --max-create-rev=1 --min-mod-rev=1 --max-mod-rev=1
    lease grant 1, lease revoke 1, lease list, snapshot save f, snapshot status f
    lease timetolive 1: --keys
    lease keep-alive 1: --once
    member add m --peer-urls=u: --learner
    member update 1: --peer-urls=u
    member list: --consistency=s
    put k: --lease=1 --prev-kv --ignore-value --ignore-lease
    role add r, role delete r, role get r, role list, user delete u, user list, user grant-role u r, user revoke-role u r
    role grant-permission r read k, role revoke-permission r k: --prefix --from-key
    user add u: --interactive --new-user-password=p --no-password
    user get u: --detail
    user passwd u: --interactive
    watch k: --interactive --prefix --rev=1 --prev-kv --progress-notify
    snapshot restore f: --data-dir=d --wal-dir=w --initial-cluster=c --initial-cluster-token=t --name=n --skip-hash-check \
        --initial-advertise-peer-urls=u --initial-memory-map-size=1 --bump-revision=1 --mark-compacted";

fn parse(line: &str) -> Result<String, String> {
    let words = ["etcdctl"].into_iter().chain(line.split_whitespace()).map(Into::into);
    super::read(words).map(|command| format!("{command:?}")).map_err(|failure| failure.to_string())
}

fn check(command: &str, flag: &str) {
    let expected = parse(&format!("{command} {flag}"));
    if let Err(error) = &expected {
        assert!(error.contains("is not supported\nhelp: "), "{command} {flag}: {error}");
        let refused = error.split('`').nth(1).unwrap().trim_end_matches(" FILE");
        let (_, section) = COMPATIBILITY.split_once("### etcdctl and etcdutl").unwrap();
        assert!(section.contains(&format!("{refused}`")), "the compatibility page lacks {refused}");
    }

    let other_form = if flag.contains('=') { flag.replace('=', " ") } else { format!("{flag}=true") };
    let words = Vec::from_iter(command.split_whitespace());
    for position in 0..=words.len() {
        for form in [flag, &other_form] {
            let line = [&words[..position], &[form], &words[position..]].concat().join(" ");
            assert_eq!(parse(&line), expected, "{line}");
        }
    }
}

#[test]
fn each_flag_works_anywhere_or_is_refused_with_advice() {
    for line in LINES.lines() {
        let (commands, flags) = line.split_once(": ").unwrap_or((line, "--hex"));
        for command in commands.split(',') {
            flags.split_whitespace().for_each(|flag| check(command, flag));
        }
    }
}

#[test]
fn last_flag_counts_and_arguments_stay_arguments() {
    for (line, same) in [
        ("--endpoints a del k --endpoints b", "del k --endpoints b"),
        ("del k --prefix --prefix=false", "del k"),
        ("-w json get k -w fields", "get k -w fields"),
        ("--insecure-skip-tls-verify=false get list", "get -- list"),
    ] {
        assert_eq!(parse(line).unwrap(), parse(same).unwrap());
    }
    assert!(parse("put k -- --debug").unwrap().contains("--debug"));
}
