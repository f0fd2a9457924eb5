//! The metrics of a server in a test.

use crate::apiserver::Apiserver;
use std::collections::BTreeSet;
use std::ops::Deref;

pub use pintle_telemetry::Sample;

/// All metrics of a server at one time. A response that can't be parsed fails the test.
#[derive(Debug, Default)]
pub struct Scrape(pub pintle_telemetry::Scrape);

impl Scrape {
    /// Reads `/metrics`.
    pub async fn of(server: &Apiserver) -> Scrape {
        Scrape::at(server, "/metrics").await
    }

    /// Reads the metrics at another path.
    pub async fn at(server: &Apiserver, path: &str) -> Scrape {
        let reply = server.get(path).await;
        assert_eq!(reply.status, 200, "{}", reply.text());
        assert!(reply.header("content-type").starts_with("text/plain; version=0.0.4;"), "{reply:?}");
        Scrape::parse(reply.text())
    }

    /// Parses the body of a response.
    pub fn parse(text: &str) -> Scrape {
        Scrape(text.parse().unwrap_or_else(|error| panic!("{error}:\n{text}")))
    }

    /// Names and labels of all series.
    pub fn series(&self) -> BTreeSet<String> {
        self.samples.iter().map(|sample| format!("{}{:?}", sample.name, sample.labels)).collect()
    }
}

impl Deref for Scrape {
    type Target = pintle_telemetry::Scrape;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}
