//! How the commands of history read a time without a date: by the clock of the server, in a time zone with daylight saving time.

use super::COMMAND_MAX;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, pintle};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Command;

/// The rules of Central Europe, in a form that needs no database of time zones.
const ZONE: &str = "CET-1CEST,M3.5.0,M10.5.0/3";

/// The error about an empty page of history, which is only read if the period is valid.
const ACCEPTED: &str = "the API server is of an earlier release";

/// Runs `pintle revert -A` against a server whose clock shows `now`, and which responds to each request with an empty document.
async fn revert_at(now: &str, flags: &[&str]) -> ProgramOutput {
    let date = now.parse::<jiff::Timestamp>().unwrap().strftime("%a, %d %b %Y %H:%M:%S GMT");
    let response =
        format!("HTTP/1.1 200 OK\r\ndate: {date}\r\nconnection: close\r\ncontent-length: 2\r\n\r\n{{}}");
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let serving = async {
        loop {
            let mut connection = BufReader::new(listener.accept().await.unwrap().0);
            let mut line = String::new();
            while connection.read_line(&mut line).await.unwrap() > "\r\n".len() {}
            connection.write_all(response.as_bytes()).await.unwrap();
        }
    };

    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "a",
        "clusters": [{"name": "a", "cluster": {"server": format!("http://{}", listener.local_addr().unwrap())}}],
        "contexts": [{"name": "a", "context": {"cluster": "a"}}],
    });
    let directory = Directory::new();
    let mut command = Command::new(pintle());
    command.env_clear().env("TZ", ZONE).args(["revert", "-A"]).args(flags);
    command.arg(directory.write_flag("--kubeconfig", "kubeconfig", &kubeconfig.to_string()));
    tokio::select! {
        output = program::run(command, "", COMMAND_MAX) => output,
        never = serving => never,
    }
}

#[tokio::test]
async fn time_without_a_date_is_the_last_one_that_the_clock_showed() {
    for (now, time, expected) in [
        ("2027-01-01T00:10+01:00", "23:50", "2026-12-31 23:50:00.000 +01:00"),
        // On March 28, the clock goes from 02:00 to 03:00.
        ("2027-03-28T04:00+02:00", "23:50", "2027-03-27 23:50:00.000 +01:00"),
        ("2027-03-28T04:00+02:00", "03:00", "2027-03-28 03:00:00.000 +02:00"),
        ("2027-03-29T00:10+02:00", "02:30", "2027-03-27 02:30:00.000 +01:00"),
        // On October 31, it goes from 03:00 back to 02:00.
        ("2027-10-31T02:10+01:00", "02:30", "2027-10-31 02:30:00.000 +02:00"),
        ("2027-10-31T02:10+01:00", "03:00", "2027-10-30 03:00:00.000 +02:00"),
        ("2027-10-31T04:00+01:00", "02:30", "2027-10-31 02:30:00.000 +01:00"),
        ("2027-10-31T04:00+01:00", "02:30+02:00", "2027-10-31 02:30:00.000 +02:00"),
    ] {
        // The error for this period shows how the time was read.
        let output = revert_at(now, &["--since", time, "--until", "2020-01-01 00:00"]).await;
        output.assert_failure(&format!("--since {expected}"));
    }
}

#[tokio::test]
async fn period_may_span_midnight_but_not_the_present() {
    let now = "2027-01-01T00:10+01:00";
    revert_at(now, &["--since", "23:50", "--until", "00:05"]).await.assert_failure(ACCEPTED);

    let unfinished = revert_at(now, &["--since", "23:50", "--until", "00:30"]).await;
    unfinished.assert_failure("--until 2026-12-31 00:30:00.000 +01:00 is before --since 2026-12-31 23:50");
}

#[tokio::test]
async fn time_of_yesterday_is_applied_only_if_it_is_recent_or_has_its_date() {
    for (now, since, expected) in [
        ("2027-01-01T14:00+01:00", "14:05", "over 12 hours ago"),
        ("2027-01-01T14:00+01:00", "yesterday 14:05", ACCEPTED),
        ("2027-01-01T14:00+01:00", "00:05", ACCEPTED),
        ("2027-01-01T00:10+01:00", "23:50", ACCEPTED),
    ] {
        revert_at(now, &["--since", since, "--apply"]).await.assert_failure(expected);
    }
}
