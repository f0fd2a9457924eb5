//! Summaries of hand-written recordings.

use super::*;
use crate::history::{CallId, Event, Moment, WatchEnd};
use crate::options::{Options, Scenario};
use bytes::Bytes;
use std::ops::Range;

/// A write during these milliseconds. The code 0 stands for no response.
fn write(server: usize, during: Range<u64>, code: u16) -> Call {
    let moment = |millis| Moment { order: millis, elapsed: Duration::from_millis(millis) };
    let outcome = if code == 0 {
        Outcome::NoResponse(String::new())
    } else {
        Outcome::Response { code, body: Bytes::new() }
    };

    Call {
        id: CallId(0),
        scenario: Scenario::Quotas,
        server,
        method: http::Method::POST,
        target: "/api/v1/namespaces".to_owned(),
        body: Bytes::new(),
        begun: moment(during.start),
        ended: moment(during.end),
        outcome,
    }
}

fn recording(calls: Vec<Call>) -> Recording {
    let options = Options { scenarios: vec![Scenario::Objects], ..Options::new(0, "test".to_owned()) };

    Recording { options, calls, watches: Vec::new() }
}

#[test]
fn requests_are_counted_by_outcome_and_second() {
    let calls = vec![
        write(0, 0..10, 201),
        write(0, 100..120, 409),
        write(0, 200..1200, 429),
        write(0, 2000..7000, 0),
    ];
    let summary = Summary::of(&recording(calls));

    assert_eq!(
        summary.outcomes,
        Outcomes { acknowledged: 1, rejected: 1, throttled: 1, no_response: 1, ..Outcomes::default() }
    );
    assert_eq!(summary.duration, Duration::from_secs(7));
    assert_eq!(summary.seconds.iter().map(|second| second.outcomes.errors()).collect::<Vec<_>>(), [1, 0, 1]);
    assert_eq!(summary.seconds[0].p50, Some(Duration::from_millis(20)));
    assert_eq!(summary.seconds[0].p99, Some(Duration::from_secs(1)));
    assert_eq!(summary.seconds[1].p99, None);
}

#[test]
fn only_watches_count_as_relists() {
    let get = |target: &str, code| Call {
        method: http::Method::GET,
        target: target.to_owned(),
        ..write(0, 0..1, code)
    };
    let mut recording =
        recording(vec![get("/?watch=true", 200), get("/?watch=true", 410), get("/?continue=a", 410)]);
    let error = Event {
        received: recording.calls[0].ended,
        line: r#"{"type":"ERROR","object":{"code":410}}"#.into(),
    };
    recording.watches.push(Watch { call: CallId(0), events: vec![error], end: WatchEnd::Closed });

    assert_eq!(Summary::of(&recording).relists, 2);
}

#[test]
fn an_empty_run_has_checked_nothing() {
    let mut recording = recording(Vec::new());
    recording.options.scenarios = Scenario::ALL.to_vec();
    recording.options.watch_history = Some(Duration::from_secs(20));

    let mut unchecked = Summary::of(&recording).unchecked();
    unchecked.sort();
    assert_eq!(unchecked, Guarantee::ALL);

    let mut guarantees: Vec<Guarantee> =
        Scenario::ALL.into_iter().flat_map(Scenario::guarantees).copied().collect();
    guarantees.sort();
    guarantees.dedup();
    assert_eq!(guarantees, Guarantee::ALL);
}
