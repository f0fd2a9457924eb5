//! Metrics of requests. The labels come from the resource that serves a request, never from its URL, so that
//! clients can't create series. Handles are looked up once per resource, verb and scope.
//!
//! Upstream: metrics.MonitorRequest

mod filters;
mod labels;

pub use filters::Filter;
pub use labels::{DryRun, EndpointLabels, MeasuredRequest, Scope, VerbLabel};

use arc_swap::ArcSwap;
use foldhash::HashMap;
use metrics::{Counter, Gauge, Histogram, Label, counter, gauge, histogram};
use parking_lot::RwLock;
use pintle_schema::Resource;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

/// Metrics of the endpoints that were requested, as long as their resource exists.
#[derive(Debug, Default)]
pub struct RequestMetrics(RwLock<HashMap<Key, Arc<EndpointMetrics>>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Key {
    id: EndpointId,
    verb: VerbLabel,
    scope: Scope,
    dry_run: DryRun,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum EndpointId {
    /// The address of a resource is not used again, because the entry has a weak reference to it.
    Resource {
        address: usize,
        version: usize,
        subresource: Option<usize>,
    },
    Path(&'static str),
    StatusPage {
        name: &'static str,
        version: &'static str,
    },
}

/// Labels that name what is requested; "" for those that don't apply.
#[derive(Clone, Copy, Debug, Default)]
struct ResourceNames<'a> {
    group: &'a str,
    version: &'a str,
    resource: &'a str,
    subresource: &'a str,
}

/// Handles of the metrics of one endpoint.
#[derive(Debug)]
pub struct EndpointMetrics {
    /// Weak, because each change of a CRD makes a new resource, with compiled schemas of its own.
    served: Option<Weak<Resource>>,
    /// Keeps the series of a deprecated version.
    deprecated: Option<Gauge>,
    group: String,
    version: String,
    resource: String,
    /// Labels of all metrics of requests.
    labels: Vec<Label>,
    dry_run: &'static str,
    duration: Histogram,
    sli_duration: Option<Histogram>,
    response_sizes: Option<Histogram>,
    /// By response code. There are few, and most requests have the first one.
    totals: ArcSwap<Vec<(u16, Counter)>>,
    watch_events: OnceLock<(Counter, Histogram)>,
}

impl RequestMetrics {
    /// Metrics of a resource in one of its versions, or of a subresource.
    pub fn resource(
        &self,
        resource: &Arc<Resource>,
        version: usize,
        subresource: Option<usize>,
        labels: EndpointLabels,
    ) -> Arc<EndpointMetrics> {
        let id = EndpointId::Resource { address: Arc::as_ptr(resource).addr(), version, subresource };

        self.get_or_create(id, labels, || {
            let served = &resource.versions[version];
            let names = ResourceNames {
                group: &resource.group,
                version: &served.name,
                resource: &resource.names.plural,
                subresource: subresource.map_or("", |index| served.subresources[index].name.as_str()),
            };
            let mut metrics =
                EndpointMetrics::new(Some(Arc::downgrade(resource)), names, "apiserver", labels);

            if served.deprecated.is_some() {
                let removed = served.lifecycle.removed.map(|release| release.to_string()).unwrap_or_default();
                let labels = with(&names.labels(), [Label::new("removed_release", removed)]);
                let requested = gauge!("apiserver_requested_deprecated_apis", labels);
                metrics.deprecated.insert(requested).set(1);
            }
            metrics
        })
    }

    /// Metrics of a path that is no resource. kube-apiserver has it as the subresource, without a component.
    pub fn path(&self, path: &'static str, verb: VerbLabel) -> Arc<EndpointMetrics> {
        let labels = EndpointLabels { verb, scope: Scope::None, dry_run: DryRun::No };
        let names = ResourceNames { subresource: path, ..ResourceNames::default() };

        self.get_or_create(EndpointId::Path(path), labels, || EndpointMetrics::new(None, names, "", labels))
    }

    /// Metrics of `/statusz` or `/flagz`, which kube-apiserver counts as resources. `version` is that of a
    /// structured response in `config.k8s.io`, and empty for text.
    pub fn status_page(
        &self,
        name: &'static str,
        version: &'static str,
        verb: VerbLabel,
    ) -> Arc<EndpointMetrics> {
        let labels = EndpointLabels { verb, scope: Scope::None, dry_run: DryRun::No };
        let group = if version.is_empty() { "" } else { "config.k8s.io" };
        let names = ResourceNames { group, version, resource: name, subresource: "" };

        self.get_or_create(EndpointId::StatusPage { name, version }, labels, || {
            EndpointMetrics::new(None, names, "apiserver", labels)
        })
    }

    /// Releases the handles of the resources that were dropped, so that the series of deleted CRDs can end.
    pub fn forget_dropped_resources(&self) {
        let exists = |resource: &Weak<Resource>| resource.strong_count() > 0;
        self.0.write().retain(|_, metrics| metrics.served.as_ref().is_none_or(exists));
    }

    fn get_or_create(
        &self,
        id: EndpointId,
        labels: EndpointLabels,
        new: impl FnOnce() -> EndpointMetrics,
    ) -> Arc<EndpointMetrics> {
        let EndpointLabels { verb, scope, dry_run } = labels;
        let key = Key { id, verb, scope, dry_run };
        if let Some(found) = self.0.read().get(&key) {
            return Arc::clone(found);
        }

        let mut endpoints = self.0.write();
        let metrics = endpoints.entry(key).or_insert_with(|| Arc::new(new()));
        Arc::clone(metrics)
    }
}

impl EndpointMetrics {
    fn new(
        served: Option<Weak<Resource>>,
        names: ResourceNames<'_>,
        component: &'static str,
        labels: EndpointLabels,
    ) -> EndpointMetrics {
        let EndpointLabels { verb, scope, dry_run } = labels;
        let mut labels = names.labels();
        labels.extend([
            Label::from_static_parts("verb", verb.text()),
            Label::from_static_parts("scope", scope.text()),
            Label::from_static_parts("component", component),
        ]);

        let with_dry_run = with(&labels, [Label::from_static_parts("dry_run", dry_run.text())]);
        let duration = histogram!("apiserver_request_duration_seconds", with_dry_run);
        let has_sli = dry_run == DryRun::No && verb != VerbLabel::Watch;
        let sli_duration =
            has_sli.then(|| histogram!("apiserver_request_sli_duration_seconds", labels.clone()));
        let response_sizes = match verb {
            VerbLabel::Get | VerbLabel::List | VerbLabel::Watch => {
                Some(histogram!("apiserver_response_sizes", labels.clone()))
            }
            _ => None,
        };

        EndpointMetrics {
            served,
            deprecated: None,
            group: names.group.to_owned(),
            version: names.version.to_owned(),
            resource: names.resource.to_owned(),
            dry_run: dry_run.text(),
            duration,
            sli_duration,
            response_sizes,
            totals: ArcSwap::default(),
            watch_events: OnceLock::new(),
            labels,
        }
    }

    /// Records a request whose response has been sent, or given up by the client. `waited` is the part of its
    /// duration that does not count for service levels.
    #[expect(clippy::cast_precision_loss, reason = "metrics are floating-point numbers")]
    pub fn finished(&self, code: u16, duration: Duration, waited: Duration, response_bytes: u64) {
        self.add_responses(code, 1);
        self.duration.record(duration);

        if let Some(sli_duration) = &self.sli_duration {
            sli_duration.record(duration.saturating_sub(waited));
        }
        if let Some(sizes) = &self.response_sizes {
            sizes.record(response_bytes as f64);
        }
    }

    /// Adds to the number of responses with this code. Adding 0 exports its series.
    pub fn add_responses(&self, code: u16, count: u64) {
        if let Some((_, total)) = self.totals.load().iter().find(|(known, _)| *known == code) {
            total.increment(count);
            return;
        }

        let own = [Label::from_static_parts("dry_run", self.dry_run), Label::new("code", code.to_string())];
        let total = counter!("apiserver_request_total", with(&self.labels, own));
        total.increment(count);

        // If another request adds the same code meanwhile, both handles are of one series.
        let added = [(code, total)];
        self.totals.rcu(|totals| Arc::new([totals.as_slice(), added.as_slice()].concat()));
    }

    /// Records that the server or the client gave up a request.
    pub fn terminated(&self, code: u16) {
        let code = Label::new("code", code.to_string());
        counter!("apiserver_request_terminations_total", with(&self.labels, [code])).increment(1);
    }

    /// Gauge of the open requests, for endpoints whose requests are long-running.
    pub fn long_running(&self) -> Gauge {
        gauge!("apiserver_longrunning_requests", self.labels.clone())
    }

    /// Number and sizes of the events that watches of this resource were sent.
    pub fn watch_events(&self) -> &(Counter, Histogram) {
        self.watch_events.get_or_init(|| {
            let labels = self.watch_labels();
            (
                counter!("apiserver_watch_events_total", labels.clone()),
                histogram!("apiserver_watch_events_sizes", labels),
            )
        })
    }

    /// Time from the arrival of a change in the watch cache until a watch of this resource sends it.
    pub fn watch_dispatch(&self) -> Histogram {
        let labels = vec![
            Label::new("group", self.group.clone()),
            Label::new("resource", self.resource.clone()),
            Label::from_static_parts("stage", "total"),
        ];
        histogram!("apiserver_watch_events_dispatch_duration_seconds", labels)
    }

    /// Records how long the initial events of a watch took.
    pub fn watch_listed(&self, scope: Scope, duration: Duration) {
        let labels = with(&self.watch_labels(), [Label::from_static_parts("scope", scope.text())]);
        histogram!("apiserver_watch_list_duration_seconds", labels).record(duration);
    }

    /// Records a watch that ended because its client was too slow.
    pub fn watch_expired(&self) {
        let labels =
            vec![Label::new("group", self.group.clone()), Label::new("resource", self.resource.clone())];
        counter!("apiserver_terminated_watchers_total", labels).increment(1);
    }

    fn watch_labels(&self) -> Vec<Label> {
        vec![
            Label::new("group", self.group.clone()),
            Label::new("version", self.version.clone()),
            Label::new("resource", self.resource.clone()),
        ]
    }
}

impl ResourceNames<'_> {
    fn labels(self) -> Vec<Label> {
        vec![
            Label::new("group", self.group.to_owned()),
            Label::new("version", self.version.to_owned()),
            Label::new("resource", self.resource.to_owned()),
            Label::new("subresource", self.subresource.to_owned()),
        ]
    }
}

fn with(labels: &[Label], others: impl IntoIterator<Item = Label>) -> Vec<Label> {
    labels.iter().cloned().chain(others).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_telemetry::Exporter;

    fn pods() -> Arc<Resource> {
        let resources = pintle_catalog::catalog().resources();
        Arc::clone(resources.iter().find(|resource| resource.names.plural == "pods").unwrap())
    }

    #[test]
    fn requests_are_counted_by_their_resource() {
        let exporter = Exporter::new([]);
        metrics::with_local_recorder(&exporter, || {
            let metrics = RequestMetrics::default();
            let labels =
                EndpointLabels { verb: VerbLabel::List, scope: Scope::Namespace, dry_run: DryRun::No };
            for code in [200, 200, 500] {
                let pods = metrics.resource(&pods(), 0, None, labels);
                pods.finished(code, Duration::from_millis(7), Duration::ZERO, 100);
            }

            metrics.path("/livez", VerbLabel::Get).finished(200, Duration::ZERO, Duration::ZERO, 2);
        });

        let text = exporter.render(|name| name == "apiserver_request_total");
        let lines: Vec<&str> = text.lines().skip(1).collect();
        let pods =
            r#"component="apiserver",dry_run="",group="",resource="pods",scope="namespace",subresource="""#;
        let wanted = [
            r#"apiserver_request_total{code="200",component="",dry_run="",group="",resource="",scope="",subresource="/livez",verb="GET",version=""} 1"#.to_owned(),
            format!(r#"apiserver_request_total{{code="200",{pods},verb="LIST",version="v1"}} 2"#),
            format!(r#"apiserver_request_total{{code="500",{pods},verb="LIST",version="v1"}} 1"#),
        ];
        assert_eq!(lines, wanted);

        let sizes = exporter.render(|name| name == "apiserver_response_sizes");
        assert!(
            sizes.contains(
                r#"resource="pods",scope="namespace",subresource="",verb="LIST",version="v1"} 300"#
            )
        );
    }

    #[test]
    fn dry_runs_are_no_service_level_indicator() {
        let exporter = Exporter::new([]);
        metrics::with_local_recorder(&exporter, || {
            let labels = EndpointLabels { verb: VerbLabel::Post, scope: Scope::Object, dry_run: DryRun::All };
            let pods = RequestMetrics::default().resource(&pods(), 0, None, labels);
            pods.finished(201, Duration::ZERO, Duration::ZERO, 0);
        });

        assert!(
            exporter.render(|name| name.ends_with("request_duration_seconds")).contains(r#"dry_run="All""#)
        );
        assert_eq!(exporter.render(|name| name.contains("_sli_") || name.contains("sizes")), "");
    }

    #[test]
    fn waits_count_for_the_duration_but_not_for_service_levels() {
        let exporter = Exporter::new([]);
        metrics::with_local_recorder(&exporter, || {
            let endpoint = RequestMetrics::default().path("/livez", VerbLabel::Get);
            endpoint.finished(200, Duration::from_secs(5), Duration::from_secs(3), 0);
            endpoint.finished(200, Duration::from_secs(1), Duration::from_secs(2), 0);
        });

        let sum = |metric: &str| {
            let text = exporter.render(|name| name == metric);
            let line = text.lines().find(|line| line.contains("_sum{")).unwrap();
            line.rsplit_once(' ').unwrap().1.to_owned()
        };
        assert_eq!(sum("apiserver_request_duration_seconds"), "6");
        assert_eq!(sum("apiserver_request_sli_duration_seconds"), "2");
    }

    #[test]
    fn dropped_resources_are_forgotten() {
        let metrics = RequestMetrics::default();
        let labels = EndpointLabels { verb: VerbLabel::List, scope: Scope::Cluster, dry_run: DryRun::No };
        metrics.path("/livez", VerbLabel::Get);
        metrics.resource(&pods(), 0, None, labels);

        for _ in 0..3 {
            let replaced = Arc::new(Resource::clone(&pods()));
            metrics.resource(&replaced, 0, None, labels);
            assert_eq!(Arc::strong_count(&replaced), 1);
        }
        assert_eq!(metrics.0.read().len(), 5);

        metrics.forget_dropped_resources();
        assert_eq!(metrics.0.read().len(), 2);
    }
}
