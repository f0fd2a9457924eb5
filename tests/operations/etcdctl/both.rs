//! Runs etcdctl against both servers, and compares its output. Values that may differ are masked: IDs, terms,
//! addresses, sizes, hashes. Revisions must be equal.

use super::side::Side;
use pintle_tests::program::{ProgramOutput, RunningProgram};
use regex::Regex;
use std::sync::LazyLock;

/// etcd and pintle, with the differences found so far.
pub(crate) struct Both {
    sides: [Side; 2],
    differences: Vec<String>,
}

impl Both {
    pub(crate) async fn start() -> Both {
        Both { sides: tokio::join!(Side::etcd(), Side::pintle()).into(), differences: Vec::new() }
    }

    /// Runs an etcdctl command line on both. `{client}` and `{peer}` stand for the member's addresses,
    /// `{directory}` for its directory.
    pub(crate) async fn run(&mut self, line: &str) {
        self.run_with_input(line, "").await;
    }

    /// Like `run`, with this standard input.
    pub(crate) async fn run_with_input(&mut self, line: &str, input: &str) {
        self.compare(line, async |side, _| side.etcdctl(&words(side, line), input).await).await;
    }

    /// Compares the lines that a long-running command prints, up to one that contains `last`.
    pub(crate) async fn stream(&mut self, line: &str, last: &str) {
        let read_lines = async |side: &Side, _| {
            let mut running = RunningProgram::start(side.command(&words(side, line)));
            let mut lines: Vec<String> = Vec::new();
            while !lines.last().is_some_and(|line| line.contains(last)) {
                lines.push(running.line().await);
            }
            ProgramOutput { code: None, stdout: lines.join("\n"), stderr: String::new() }
        };
        self.compare(line, read_lines).await;
    }

    /// Runs a command on both, and picks a value from each output, usually an ID.
    pub(crate) async fn ids(&self, line: &str, pick: impl Fn(&str) -> String) -> [String; 2] {
        let id = async |side: &Side| pick(&side.etcdctl(&words(side, line), "").await.assert_success());
        tokio::join!(id(&self.sides[0]), id(&self.sides[1])).into()
    }

    /// Like `run`, with each member's own ID in place of `{id}`.
    pub(crate) async fn run_with_id(&mut self, ids: &[String; 2], line: &str) {
        let run = async |side: &Side, index: usize| {
            side.etcdctl(&words(side, &line.replace("{id}", &ids[index])), "").await
        };
        self.compare(line, run).await;
    }

    /// Calls `run` with both sides and their indexes concurrently, and records a difference.
    async fn compare(&mut self, line: &str, run: impl AsyncFn(&Side, usize) -> ProgramOutput) {
        let output = async |index: usize| masked(&self.sides[index], &run(&self.sides[index], index).await);
        let (etcd, pintle) = tokio::join!(output(0), output(1));
        if etcd != pintle {
            self.differences.push(format!("{line}\n--- etcd\n{etcd}\n--- pintle\n{pintle}"));
        }
    }

    /// Fails when there was any difference.
    pub(crate) fn end(self) {
        let differences = self.differences.join("\n\n");
        assert!(differences.is_empty(), "{} differ:\n{differences}", self.differences.len());
    }
}

/// Splits a line at white space; `~` stands for a space within a word.
fn words(side: &Side, line: &str) -> Vec<String> {
    let directory = side.directory.path().to_str().unwrap();
    let expanded = |word: &str| {
        let word = word.replace('~', " ").replace("{client}", &side.client).replace("{peer}", &side.peer);
        word.replace("{directory}", directory)
    };
    line.split_whitespace().map(expanded).collect()
}

/// Exit status and output, with values masked that may differ.
fn masked(side: &Side, ended: &ProgramOutput) -> String {
    static MASKS: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
        let masks = [
            (r"\+-+", "+-"),
            (r" +", " "),
            (r"\b[0-9a-f]{12,16}\b", "ID"),
            (
                r#""(cluster_id|member_id|raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|leader|hash|ID|id|MemberID|LeaseID|lease)":\s?-?\d+"#,
                r#""$1":N"#,
            ),
            (r#","dbSizeInUse":\d+"#, ""),
            (r"(CLIENT, ID), 3[^,]*, .*", "$1, STATUS"),
            (r"CLIENT \| ID \| 3.*", "CLIENT | ID | STATUS"),
            (r"CLIENT, \d+", "CLIENT, HASH"),
            (r#""version":"3[^"]*""#, r#""version":"V""#),
            (r#""(Cluster|Member)ID" : \d+"#, r#""${1}ID" : N"#),
            (
                r#""(RaftTerm|RaftIndex|RaftAppliedIndex|DBSize|DBSizeInUse|Leader|Hash|ID)" : \d+"#,
                r#""$1" : N"#,
            ),
            (r#""Lease" : [1-9]\d*"#, r#""Lease" : N"#),
            (r#""Version" : "3[^"]*""#, r#""Version" : "V""#),
            (r"remaining\(\d+s\)", "remaining(N)"),
            (r#""(ttl|TTL)" ?: ?\d+"#, r#""$1":N"#),
            (r"took = \S+", "took = T"),
            (r#""took":"[^"]*""#, r#""took":"T""#),
            (r"in \d+(\.\d+)?(ms|µs|s)", "in T"),
            (r"\b\d+(\.\d+)? [kM]?B\b", "SIZE"),
        ];
        masks.map(|(mask, text)| (Regex::new(mask).unwrap(), text)).to_vec()
    });

    // etcdctl's log, in JSON, has times and addresses; its errors have their own lines.
    let errors: Vec<&str> = ended.stderr.lines().filter(|line| !line.starts_with('{')).collect();
    let mut text = format!("{:?}\n{}\n{}", ended.code, ended.stdout, errors.join("\n"));

    for (address, mask) in [(&side.client, "CLIENT"), (&side.peer, "PEER")] {
        text = text.replace(address.as_str(), mask);
        text = text.replace(address.split_once("//").unwrap().1, mask);
    }
    text = text.replace(side.directory.path().to_str().unwrap(), "DIRECTORY");
    for (mask, name) in MASKS.iter() {
        text = mask.replace_all(&text, *name).into_owned();
    }
    sort_members(&text)
}

/// Sorts members, whose order depends on their IDs.
fn sort_members(text: &str) -> String {
    const CLUSTER: &str = "ETCD_INITIAL_CLUSTER=\"";
    let mut lines = Vec::new();
    let mut members = Vec::new();
    for line in text.lines() {
        if line.starts_with("ID, ") {
            members.push(line.to_owned());
        } else if let Some(cluster) = line.strip_prefix(CLUSTER).and_then(|rest| rest.strip_suffix('"')) {
            let mut entries: Vec<&str> = cluster.split(',').collect();
            entries.sort_unstable();
            lines.push(format!("{CLUSTER}{}\"", entries.join(",")));
        } else {
            lines.push(line.to_owned());
        }
    }

    members.sort_unstable();
    lines.extend(members);
    lines.join("\n")
}
