//! One client of a row, which sends one request after the other.

use super::operation::{Exchange, Operation};
use crate::client::Client;
use crate::failure::Failure;
use crate::listing::Listing;
use crate::measure::Meter;
use crate::pace::Pace;
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use pintle_meta::Value;
use pintle_soak::Call;
use pintle_transport::ApiEndpoint;
use std::ops::Range;
use tokio::time::Instant;

pub(super) struct Worker {
    pub(super) client: Client,
    /// The server of its new connections.
    pub(super) endpoint: ApiEndpoint,
    pub(super) operation: Operation,
    pub(super) namespace: String,
    /// Name of the object that this client changes, or prefix of those that it creates.
    pub(super) name: String,
    /// Numbers of the objects that this client gets in turn; not empty.
    pub(super) numbers: Range<usize>,
    /// Number of requests so far.
    pub(super) turn: usize,
    /// The object that this client changes, as the server has returned it.
    pub(super) object: Value,
}

impl Worker {
    /// Creates the object that the requests change.
    pub(super) async fn prepare(&mut self) -> Result<(), Failure> {
        if let Some(prepare) = self.operation.prepare {
            let create = prepare(self)?;
            self.object = self.client.fetch(&create).await?;
        }
        Ok(())
    }

    /// `due` returns the time of the request with a number, or `None` to send it at once.
    pub(super) async fn send(
        &mut self,
        requests: usize,
        due: impl Fn(usize) -> Option<Instant>,
        meter: &Meter,
    ) -> Result<(), Failure> {
        let mut pace = Pace::default();
        for number in 0..requests {
            self.turn += 1;
            let call = (self.operation.call)(self)?;

            let start = match due(number) {
                Some(due) => pace.wait(due).await,
                None => Instant::now(),
            };
            self.exchange(call).await?;
            meter.took(start.elapsed(), 0);
        }
        Ok(())
    }

    async fn exchange(&mut self, call: Call) -> Result<(), Failure> {
        match self.operation.exchange {
            Exchange::Discard => self.client.discard(&call).await,
            Exchange::Keep => self.client.fetch(&call).await.map(|object| self.object = object),
            Exchange::Stream => Listing::Streaming.read(&mut self.client, call).await,
            Exchange::Rejected(status) => must_fail(&mut self.client, &call, status).await,
            Exchange::Denied => {
                let user = (HeaderName::from_static("impersonate-user"), HeaderValue::from_static("nobody"));
                let mut client = self.client.share().with_headers(HeaderMap::from_iter([user]));
                must_fail(&mut client, &call, StatusCode::FORBIDDEN).await
            }
            Exchange::Connect => Client::connect(&self.endpoint).await?.discard(&call).await,
            Exchange::CreateAndDelete => {
                self.client.discard(&call).await?;
                let delete = Call::delete(format!("{}/{}", call.path, self.new_name()));
                self.client.discard(&delete).await
            }
        }
    }

    /// Name of the object that this turn creates.
    pub(super) fn new_name(&self) -> String {
        format!("{}-{}", self.name, self.turn)
    }

    /// Name of the object that this turn gets.
    pub(super) fn next_name(&self) -> String {
        object_name(self.numbers.start + self.turn % self.numbers.len())
    }

    /// Path of the object of this client in a collection.
    pub(super) fn own(&self, collection: &str) -> String {
        format!("{collection}/{}", self.name)
    }

    pub(super) fn pods(&self) -> String {
        self.core("pods")
    }

    pub(super) fn leases(&self) -> String {
        self.collection("/apis/coordination.k8s.io/v1", "leases")
    }

    pub(super) fn deployments(&self) -> String {
        self.collection("/apis/apps/v1", "deployments")
    }

    pub(super) fn widgets(&self) -> String {
        self.collection("/apis/load.example.com/v1", "widgets")
    }

    /// Path of a collection of the core group.
    pub(super) fn core(&self, resource: &str) -> String {
        self.collection("/api/v1", resource)
    }

    fn collection(&self, prefix: &str, resource: &str) -> String {
        format!("{prefix}/namespaces/{}/{resource}", self.namespace)
    }
}

pub(super) fn object_name(number: usize) -> String {
    format!("web-{number}")
}

async fn must_fail(client: &mut Client, call: &Call, expected: StatusCode) -> Result<(), Failure> {
    let status = client.request(call).await?.status;
    if status == expected {
        return Ok(());
    }
    Err(Failure::Server(format!("{}: expected {expected}, but got {status}", call.path)))
}
