//! Metrics of the priority levels, and removal of the series of deleted objects.

use super::Objects;
use metrics::{Key, gauge};
use parking_lot::Mutex;
use pintle_flowcontrol::priority::{CATCH_ALL, EXEMPT};
use pintle_handlers::Server;
use pintle_meta::Object;
use pintle_telemetry::ScrapeHook;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Updates the series before each scrape, until it is dropped.
pub(super) struct Series {
    existing: Arc<Mutex<Option<Names>>>,
    _hook: ScrapeHook,
}

/// Names of the objects that exist.
struct Names {
    levels: BTreeSet<String>,
    schemas: BTreeSet<String>,
}

impl Series {
    pub(super) fn observe(server: &Arc<Server>) -> Series {
        let existing: Arc<Mutex<Option<Names>>> = Arc::default();
        let names = Arc::clone(&existing);
        let observed = Arc::downgrade(server);

        let hook = server.metrics.exporter.before_scrape(move || {
            let Some(server) = observed.upgrade() else { return };
            if let Some(names) = &*names.lock() {
                server.metrics.exporter.retain(|key| names.keeps(key));
            }
            set_limits(&server);
        });
        Series { existing, _hook: hook }
    }

    /// Scrapes remove the series of all other objects.
    pub(super) fn keep_only(&self, objects: &Objects) {
        let levels = objects.levels.iter().map(|level| level.name().to_owned()).collect();
        let schemas = objects.schemas.iter().map(|schema| schema.name().to_owned()).collect();
        *self.existing.lock() = Some(Names { levels, schemas });
    }
}

impl Names {
    fn keeps(&self, key: &Key) -> bool {
        if !key.name().starts_with("apiserver_flowcontrol_") {
            return true;
        }

        key.labels().all(|label| match (label.key(), label.value()) {
            (_, EXEMPT | CATCH_ALL) => true,
            ("priority_level", name) => self.levels.contains(name),
            ("flow_schema", name) => self.schemas.contains(name),
            _ => true,
        })
    }
}

fn set_limits(server: &Server) {
    for level in server.flow_control.levels() {
        for (metric, seats) in [
            ("apiserver_flowcontrol_nominal_limit_seats", level.limits.nominal),
            ("apiserver_flowcontrol_lower_limit_seats", level.limits.lower),
            ("apiserver_flowcontrol_upper_limit_seats", level.limits.upper),
            ("apiserver_flowcontrol_current_limit_seats", level.current_limit),
        ] {
            gauge!(metric, "priority_level" => level.name.clone()).set(seats);
        }
    }
}
