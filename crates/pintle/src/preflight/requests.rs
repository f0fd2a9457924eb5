//! Requests for APIs that a change of version removes, from the metrics of a running server. They tell neither the
//! client nor the time, and begin with the server's start.

use super::report::{Area, Report};
use super::running::RunningServer;
use pintle_telemetry::Scrape;
use std::collections::BTreeSet;
use std::time::Duration;

const REQUESTS: &str = "apiserver_request_total";
/// Metrics with a series for each requested API. The first has a watch only after its end.
const METRICS: [&str; 3] =
    [REQUESTS, "apiserver_longrunning_requests", "apiserver_requested_deprecated_apis"];
const API_LABELS: [&str; 4] = ["group", "version", "resource", "subresource"];
/// Replacement of the values that `--allow-metric-labels` does not list.
const HIDDEN: &str = "unexpected";

/// Time for which a server must have run to have seen daily jobs.
const UPTIME_MIN: Duration = Duration::from_secs(24 * 60 * 60);

/// Reports which of the `removed` APIs were requested. `now` is the time since 1970.
pub(super) fn check(
    server: &RunningServer,
    removed: &BTreeSet<[String; 4]>,
    now: Duration,
    report: &mut Report,
) {
    let url = &server.url;
    let samples = match server.metrics.parse::<Scrape>() {
        Ok(scrape) => scrape.samples,
        Err(error) => {
            return report.error(Area::Requests, format!("{url}: {error}"), "check that it is an API server");
        }
    };
    if !samples.iter().any(|sample| sample.name.starts_with("pintle_")) {
        let help = "move the cluster with the version that it has, and change the version afterwards";
        report.error(Area::Version, format!("{url} has no metrics of Pintle"), help);
    }
    if removed.is_empty() {
        return;
    }

    let of_requests =
        samples.iter().filter(|sample| METRICS.contains(&sample.name.as_str()) && sample.value > 0.0);
    let requested: BTreeSet<[String; 4]> =
        of_requests.map(|sample| API_LABELS.map(|label| sample.label(label).to_owned())).collect();
    for api in requested.intersection(removed) {
        let parts: Vec<&str> = api.iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
        let message = format!("{} was requested, and would not be served", parts.join("/"));
        let help = "change its clients first; `pintle top` and the audit log name them. The garbage \
                    collector and the quota controller watch all resources, and need no change";
        report.warning(Area::Requests, message, help);
    }

    let has_counters = samples.iter().any(|sample| sample.name == REQUESTS);
    if !has_counters || requested.iter().flatten().any(|label| label == HIDDEN) {
        let help = format!("let --disabled-metrics and --allow-metric-labels keep {}", METRICS.join(", "));
        report.error(Area::Requests, format!("the metrics of {url} don't tell the requested APIs"), &help);
    }

    let start = samples.iter().find(|sample| sample.name == "process_start_time_seconds");
    if start.is_none_or(|start| now.as_secs_f64() - start.value < UPTIME_MIN.as_secs_f64()) {
        let message = format!("{url} may have run for less than a day, and earlier requests are not known");
        report.warning(Area::Requests, message, "run this command again later, or search the audit log");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::KubernetesVersion;

    const METRICS_TEXT: &str = r#"# TYPE apiserver_request_total counter
apiserver_request_total{code="200",group="a.io",resource="counted",subresource="status",version="v1beta1"} 2
apiserver_request_total{code="200",group="a.io",resource="counted",subresource="",version="v1"} 2
apiserver_request_total{code="200",group="a.io",resource="unused",subresource="",version="v1beta1"} 0
apiserver_longrunning_requests{group="a.io",resource="watched",subresource="",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="a.io",removed_release="1.37",resource="old",version="v1beta1"} 1
pintle_memory_budget_bytes 1
process_start_time_seconds 1e3
"#;

    fn messages(metrics: &str, uptime: Duration) -> Vec<String> {
        let apis = [("counted", "status"), ("counted", ""), ("unused", ""), ("watched", ""), ("old", "")];
        let removed =
            apis.map(|(plural, subresource)| ["a.io", "v1beta1", plural, subresource].map(str::to_owned));
        let server = RunningServer {
            url: "a".to_owned(),
            version: KubernetesVersion::DEFAULT,
            metrics: metrics.to_owned(),
        };

        let mut report = Report::default();
        check(&server, &BTreeSet::from(removed), Duration::from_secs(1000) + uptime, &mut report);
        report.findings.into_iter().map(|finding| finding.message).collect()
    }

    #[test]
    fn removed_apis_with_requests_are_listed() {
        let expected = ["counted/status", "old", "watched"]
            .map(|path| format!("a.io/v1beta1/{path} was requested, and would not be served"));
        assert_eq!(messages(METRICS_TEXT, UPTIME_MIN), expected);
    }

    #[test]
    fn gaps_in_the_metrics_are_reported() {
        let cases = [
            (METRICS_TEXT.to_owned(), UPTIME_MIN / 2, "less than a day"),
            (METRICS_TEXT.replace("process_start", "other"), UPTIME_MIN, "less than a day"),
            (METRICS_TEXT.replace(REQUESTS, "other"), UPTIME_MIN, "don't tell"),
            (METRICS_TEXT.replace("watched", HIDDEN), UPTIME_MIN, "don't tell"),
            (METRICS_TEXT.replace("pintle_", "go_"), UPTIME_MIN, "no metrics of Pintle"),
        ];
        for (metrics, uptime, expected) in cases {
            let messages = messages(&metrics, uptime);
            assert!(messages.iter().any(|message| message.contains(expected)), "{expected}: {messages:?}");
        }
    }
}
