//! One workload with failures runs on Pintle, and on kube-apiserver with etcd. The metrics must show what its
//! client has seen, and each series must grow by the same number, unless `differences.txt` says why not.

mod increase;
mod setup;
mod workload;

use increase::{Increase, is_listed};
use pintle_tests::Implementation::{Pintle, Stock};
use pintle_tests::{ControlPlane, Etcd};
use std::collections::BTreeSet;
use workload::{Observed, SLOW_WEBHOOK_SECONDS};

const TEMPLATES: (&str, &str) = ("resource", "podtemplates");
const SUMS: (&str, &str) = ("resource", "sums");

#[tokio::test]
async fn failures_show_in_the_metrics_as_in_kube_apiserver() {
    if !ControlPlane::is_installed() || !Etcd::is_installed() {
        return;
    }

    let (pintle, stock) = tokio::join!(workload::run(Pintle), workload::run(Stock));

    failures_are_counted(&stock);
    failures_are_counted(&pintle);
    waits_are_in_the_sli_or_in_another_metric(&pintle);
    filters_count_the_requests_that_pass(&pintle);
    series_grow_alike(&pintle.increase, &stock.increase);
}

fn failures_are_counted(observed: &Observed) {
    let count = |is_selected: fn(&str) -> bool| -> f64 {
        let totals = observed.increase.scrape.of_metric("apiserver_request_total");
        let selected =
            totals.filter(|total| total.label("resource") == TEMPLATES.1 && is_selected(total.label("code")));
        selected.map(|total| total.value).sum()
    };

    assert_eq!(count(|code| code.starts_with('5')), f64::from(observed.tally.failed));
    assert_eq!(count(|code| code == "429"), f64::from(observed.tally.rejected));
}

fn waits_are_in_the_sli_or_in_another_metric(observed: &Observed) {
    let increase = &observed.increase.scrape;
    let sli = |series: &str, labels: &[(&str, &str)]| {
        increase.sum(&format!("apiserver_request_sli_duration_seconds_{series}"), labels)
    };
    let outside_of_sli = |labels: &[(&str, &str)]| {
        increase.sum("apiserver_request_duration_seconds_sum", labels) - sli("sum", labels)
    };
    let queued = |schema: &str| {
        increase.sum("apiserver_flowcontrol_request_wait_duration_seconds_sum", &[("flow_schema", schema)])
    };
    // Sums of floating-point numbers are not exact.
    let rounding = 0.001;

    let slow = sli("count", &[TEMPLATES]) - sli("bucket", &[TEMPLATES, ("le", "1")]);
    assert!(
        slow >= f64::from(observed.tally.waited_for_storage),
        "{slow} requests are slow: {:?}",
        observed.tally
    );

    let in_webhooks = increase.sum("apiserver_admission_webhook_admission_duration_seconds_sum", &[]);
    let subtracted = outside_of_sli(&[TEMPLATES, ("verb", "POST")]);
    assert!(subtracted >= f64::from(SLOW_WEBHOOK_SECONDS), "only {subtracted} s are not in the SLI");
    let reported = in_webhooks + queued("load") + queued("queued");
    assert!(
        subtracted <= reported + rounding,
        "{subtracted} s are not in the SLI, and {reported} s elsewhere"
    );

    let subtracted = outside_of_sli(&[SUMS]);
    assert!(
        subtracted <= queued("load") + rounding,
        "{subtracted} s of waits for a processor are in no metric"
    );
}

/// The counts themselves can't be compared, because they include the polls of the test.
fn filters_count_the_requests_that_pass(observed: &Observed) {
    let passed = |filter| {
        observed.increase.scrape.sum("apiserver_request_filter_duration_seconds_count", &[("filter", filter)])
    };

    assert_eq!(passed("authentication") - passed("audit"), 1.0, "one request has no user");
    assert_eq!(passed("audit") - passed("priorityandfairness"), f64::from(observed.tally.rejected));
    assert_eq!(passed("priorityandfairness") - passed("authorization"), 1.0, "one request is forbidden");
}

fn series_grow_alike(pintle: &Increase, stock: &Increase) {
    let (ours, theirs) = (pintle.counts_shared_with(stock), stock.counts_shared_with(pintle));
    let series: BTreeSet<_> = ours.keys().chain(theirs.keys()).collect();
    let list = concat!(env!("CARGO_MANIFEST_DIR"), "/operations/monitoring/differential/differences.txt");
    let list = std::fs::read_to_string(list).unwrap();

    let mut unexplained = Vec::new();
    let mut equal = 0;
    for series in series {
        let [ours, theirs] = [&ours, &theirs].map(|counts| counts.get(series).copied().unwrap_or(0.0));
        if ours == theirs {
            equal += 1;
        } else if !is_listed(&list, series) {
            unexplained.push(format!("{} {:?}: Pintle {ours}, kube-apiserver {theirs}", series.0, series.1));
        }
    }

    assert!(unexplained.is_empty(), "{equal} series are equal, but not these:\n{}", unexplained.join("\n"));
    assert!(equal >= 50, "only {equal} series have grown alike");
}
