//! Thresholds, the comparison with an earlier run, and the search for the highest rate. No limit here depends on the speed of
//! the machine.

use super::{Ended, RUN_MAX, count, is_page, load, run, try_run};
use pintle_meta::Value;
use pintle_meta::value::to_json;
use pintle_tests::{Server, program};

const FEW: &str = "--watchers 3 --connections 1 --objects 2";

/// On a busy machine, the generator may not keep up.
fn assert_missed(Ended { code, results, stdout }: &Ended, reason: &str) {
    let expected = if results["generator"]["keptUp"] == Value::Bool(true) { 3 } else { 4 };
    assert!(*code == Some(expected) && stdout.contains(reason), "{code:?}: {stdout}");
    assert!(!results.text_at(&["limit", "cause"]).is_empty(), "{stdout}");
}

#[tokio::test]
async fn missed_threshold_sets_the_exit_status() {
    let server = Server::in_memory();
    let watch = format!("watch {FEW} --rate 20 --seconds 0.2");
    let mut earlier = run(&server, &format!("{watch} --max-p99 1m --min-rate 0.01")).await;

    assert_missed(&try_run(&server, &format!("{watch} --max-p99 1us")).await, "above --max-p99");
    assert_missed(&try_run(&server, &format!("{watch} --min-rate 1000")).await, "below --min-rate");

    let file = server.kubeconfig().with_file_name("earlier.json");
    let compare = format!("{watch} --compare-with {}", file.display());
    *earlier.entry_at(&["perSecond"]).unwrap() = Value::Float(6000.0);
    std::fs::write(&file, to_json(&earlier)).unwrap();
    let compared = run(&server, &compare).await;
    assert_eq!(compared.items_at(&["comparison"])[0].text_at(&["figure"]), "perSecond");
    assert_missed(&try_run(&server, &format!("{compare} --max-regression 90")).await, "throughput 6000.00 →");

    for flag in ["--compare-with", "--json-file", "--plot"] {
        let ended = program::run(load(&server, &format!("{watch} {flag} /no/such/file")), "", RUN_MAX).await;
        assert!(
            ended.code == Some(1) && ended.stdout.is_empty() && ended.stderr.contains("/no/such"),
            "{ended:#?}"
        );
    }
    server.stop().await;
}

#[tokio::test]
async fn search_rises_to_its_bound_or_falls_to_nothing() {
    let server = Server::in_memory();
    let search = format!("watch {FEW} --find-rate --rate 10 --seconds 0.2");
    let rates = |results: &Value| -> Vec<Value> {
        results
            .items_at(&["watch", "search", "steps"])
            .iter()
            .map(|step| step["eventsPerSecond"].clone())
            .collect()
    };

    let plot = server.kubeconfig().with_file_name("search.html");
    let found = run(&server, &format!("{search} --max-p99 1m --max-rate 30 --plot {}", plot.display())).await;
    assert_eq!(rates(&found), [30.0, 60.0, 90.0].map(Value::Float));
    assert_eq!(found["watch"]["search"]["eventsPerSecond"], Value::Float(90.0));
    assert_eq!(found["watch"]["search"]["isLowerBound"], Value::Bool(true));
    assert!(count(&found) == 3 * 6 && is_page(&plot), "{found:?}");

    // Each rate gets a second chance. On a stalled machine, writes are given up, which changes only the exit status.
    let none = try_run(&server, &format!("{search} --max-p99 1us --allow-errors")).await;
    assert_missed(&none, "no rate has passed");
    assert_eq!(rates(&none.results), [30.0, 30.0, 15.0, 15.0].map(Value::Float));
    server.stop().await;
}
