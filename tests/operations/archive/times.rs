//! How the commands of history read a time without a date, in a time zone with daylight saving time.

use super::{Archive, COMMAND_MAX};
use pintle_testkit::pki::replace_file;
use pintle_tests::program::{self, ProgramOutput};
use pintle_tests::{Directory, pintle};
use tokio::process::Command;

/// The rules of Central Europe, in a form that needs no database of time zones.
const ZONE: &str = "CET-1CEST,M3.5.0,M10.5.0/3";

/// Runs `pintle revert` without a cluster, with a clock that starts at `now`. `None` after `SKIPPED`.
async fn revert_at(now: &str, since: &str, until: &str) -> Option<ProgramOutput> {
    let directory = Directory::new();
    let (archive, clock) = Archive::in_directory(&directory).with_fake_clock(&directory)?;
    let offset = now.parse::<jiff::Timestamp>().unwrap().as_second() - jiff::Timestamp::now().as_second();
    replace_file(&clock, &format!("{offset:+}\n"));

    let mut command = Command::new(pintle());
    command.env_clear().envs(archive.variables).env("TZ", ZONE);
    command.args(["revert", "-A", "--since", since, "--until", until]);
    command.arg("--kubeconfig").arg(directory.path().join("no-cluster"));
    Some(program::run(command, "", COMMAND_MAX).await)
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
        let Some(output) = revert_at(now, time, "2020-01-01 00:00").await else { return };
        output.assert_failure(&format!("--since {expected}"));
    }
}

#[tokio::test]
async fn period_may_span_midnight_but_not_the_present() {
    let now = "2027-01-01T00:10+01:00";
    let Some(past) = revert_at(now, "23:50", "00:05").await else { return };
    past.assert_failure("no-cluster");

    let Some(unfinished) = revert_at(now, "23:50", "00:30").await else { return };
    unfinished.assert_failure("--until 2026-12-31 00:30:00.000 +01:00 is before --since 2026-12-31 23:50");
}
