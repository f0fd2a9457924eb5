use super::*;

const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
const CHICAGO: &str = "CST6CDT,M3.2.0,M11.1.0";
const NOW: &str = "2026-12-28T04:10:00+01:00";

fn read(text: &str, zone: &str, now: &str) -> Result<Timestamp, TimeError> {
    text.parse::<TypedTime>()?.in_zone(Some(&TimeZone::posix(zone).unwrap()), exact(now))
}

fn exact(text: &str) -> Timestamp {
    text.parse().unwrap()
}

#[test]
fn same_moment_in_many_forms() {
    for text in [
        "2026-12-28T03:00:00Z",
        "2026-12-28t03:00:00z",
        "2026-12-27T22:00:00-05:00",
        "2026-12-28 03:00 UTC",
        "2026-12-28 03:00UTC",
        "2026-12-28 04:00",
        "2026-12-28 04:00 CET",
        "2026-12-28 05:00 +2",
        "2026-12-28 08:30 +5:30",
        "2026-12-28 04:00:00.000 +01:00",
        "04:00",
        "4:00am",
        "04:00+01:00",
        "22:00 -05:00",
        "today 04:00",
        "4am",
        "Today 10 pm EST",
        "05:00 UTC+2",
        "Dec 28, 2026, 4:00 AM",
        "2026-12-28 04:00:00,000",
        "2026-12-27 22:00:00-05:00",
        "2026-12-28T04:00:00,000000000+01:00",
        "today at 04:00",
        "10m",
        "10m ago",
        "10 minutes ago",
        "1798426800",
        "@1798426800.0",
        "1798426800000",
        // Go
        "2026-12-28 04:00:00 +0100 CET m=+0.01",
        "2026-12-28 06:00:00.000000000 +0300 +03",
        // date
        "Mon Dec 28 03:00:00 UTC 2026",
        "Mon Dec 28 06:00:00 +03 2026",
        "Sun Dec 27 10:00:00 PM EST 2026",
        "Mon 28 Dec 2026 04:00:00 AM CET",
        "Mon, 28 Dec 2026 04:00:00 +0100",
        // Helm
        "Mon Dec 28 04:00:00 2026",
        // journalctl
        "Dec 28 04:00:00",
        "Dec 28 04:00:00.000000",
        "2026-12-28T04:00:00+0100",
        "Mon 2026-12-28 04:00:00 CET",
    ] {
        assert_eq!(read(text, BERLIN, NOW), Ok(exact("2026-12-28T03:00:00Z")), "{text}");
    }
}

#[test]
fn missing_parts_are_the_most_recent_ones() {
    let now = "2027-01-01T00:10:00+01:00";
    for (text, expected) in [
        ("now", now),
        ("00:10", now),
        ("00:10:00.001", "2026-12-31T00:10:00.001+01:00"),
        ("23:50", "2026-12-31T23:50:00+01:00"),
        ("12:00 AM", "2027-01-01T00:00:00+01:00"),
        ("12:00 PM", "2026-12-31T12:00:00+01:00"),
        ("23:05Z", "2026-12-31T23:05:00Z"),
        ("23:50:00 UTC", "2026-12-30T23:50:00Z"),
        ("12:50 +13:45", "2027-01-01T12:50:00+13:45"),
        ("Yesterday 18:00", "2026-12-31T18:00:00+01:00"),
        ("Dec 31 18:00:00", "2026-12-31T18:00:00+01:00"),
        ("Jan 2 03:00", "2027-01-02T03:00:00+01:00"),
        ("2026-12-28T09:00-05:00", "2026-12-28T14:00:00Z"),
        ("11:50\u{202f}PM", "2026-12-31T23:50:00+01:00"),
        ("2026-12-28", "2026-12-28T00:00:00+01:00"),
        ("1d12h", "2026-12-30T12:10:00+01:00"),
    ] {
        assert_eq!(read(text, BERLIN, now), Ok(exact(expected)), "{text}");
    }
}

#[test]
fn ambiguous_name_counts_only_for_the_local_zone() {
    let text = "Sun Dec 27 21:00:00 CST 2026";
    assert_eq!(read(text, CHICAGO, NOW), Ok(exact("2026-12-28T03:00:00Z")));
    assert_eq!(read(text, "CST-8", NOW), Ok(exact("2026-12-27T13:00:00Z")));
    assert_eq!(read(text, BERLIN, NOW), Err(TimeError::Zone("CST".to_owned())));

    // On that day, the clock goes from 02:00 back to 01:00.
    assert_eq!(read("2026-11-01 01:30", CHICAGO, NOW), Err(TimeError::NotUnique));
    assert_eq!(read("2026-11-01 01:30 CDT", CHICAGO, NOW), Ok(exact("2026-11-01T06:30:00Z")));
    assert_eq!(read("2026-11-01 01:30 CST", CHICAGO, NOW), Ok(exact("2026-11-01T07:30:00Z")));
}

#[test]
fn only_a_local_time_needs_the_local_zone() {
    let without_zone = |text: &str| text.parse::<TypedTime>().unwrap().in_zone(None, exact(NOW));
    assert_eq!(without_zone("03:00"), Err(TimeError::UnknownLocalZone));
    assert_eq!(without_zone("03:00Z"), Ok(exact("2026-12-28T03:00:00Z")));
}

#[test]
fn nothing_is_read_as_something_else() {
    use TimeError::{Age, Date, DayAlone, NotUnique, Offset, Period, Sign, Syntax};

    for (text, expected) in [
        ("2025-06-01 14:00-14:10", Period),
        ("09:00-10:00", Period),
        ("9:00-10", Period),
        ("09:00 - 10:00", Period),
        ("09:00:00-10:00:00", Period),
        ("09:00:00-09:30", Period),
        ("Dec 27 09:00:00-10:00", Period),
        ("09:00–10:00", Period),
        ("2025-06-01 14:00:00-14:10", Offset),
        ("23:50 +25:00", Offset),
        ("2026-12-28 03:00 +130", Offset),
        ("2026-12-28 03:00 +", Syntax),
        ("2026-12-28 03:00 +01:00 04:00", Syntax),
        ("2026-12-28 03:00 +01:00 tomorrow", Syntax),
        ("2026-12-28 03:00 +01:00 to 05", Syntax),
        ("2026-02-30 03:00", Date),
        ("Tue 2026-12-28 03:00", Date),
        ("2026-03-29 02:30", NotUnique),
        ("26-12-28 03:00", Syntax),
        ("12/11/2026", Syntax),
        ("Jan 5 1430", Syntax),
        ("Jan 5 2030", Syntax),
        ("Dec 28 14:00 1410", Syntax),
        ("14:00 Dec 28", Syntax),
        ("Dec 28 14", Syntax),
        ("today 14", Syntax),
        ("1,440m", Age(DurationError::Separator)),
        ("1.440m", Age(DurationError::Separator)),
        ("Monday 03:00", Syntax),
        ("yesterday", DayAlone),
        ("yesterday 2026-12-28 03:00", Syntax),
        ("14:00 PM", Syntax),
        ("24:00", Syntax),
        ("14:5", Syntax),
        ("14.05", Syntax),
        ("", Syntax),
        ("0", Syntax),
        ("23", Syntax),
        ("8812", Syntax),
        ("1000000123", Syntax),
        ("ago", Age(DurationError::Syntax)),
        ("-10m", Sign),
        ("+10m", Sign),
        ("1 month ago", Age(DurationError::Calendar)),
    ] {
        assert_eq!(read(text, BERLIN, NOW), Err(expected), "{text}");
    }
}
