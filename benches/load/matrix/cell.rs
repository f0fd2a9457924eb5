//! The cells of the matrix, and the request of each.

use super::sample::{NAME, Sample};
use super::shape::Shape;
use crate::args::value_name;
use crate::listing::Listing;
use clap::ValueEnum;
use pintle_soak::Call;
use pintle_soak::media_type::{APPLY, JSON, MERGE_PATCH, PROTOBUF};
use std::fmt;

pub(super) const NEW_LABEL: &str = r#"{"metadata":{"labels":{"changed":"yes"}}}"#;

/// Each of the clients sends the same request once, and all do so at the same time. If the shape has several resources,
/// the requests take them in turn, and go on until each has had one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cell {
    pub(super) verb: Verb,
    pub(super) format: Format,
    pub(super) shape: Shape,
    pub(super) clients: usize,
}

/// All writes are dry runs, so that each of them does the whole work, and none conflicts with another.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Verb {
    Get,
    List,
    /// The same list, as the initial events of a watch
    StreamingList,
    /// A watch, until its initial event
    Watch,
    /// One change for watches that are open already
    Event,
    Create,
    Update,
    Patch,
    Apply,
    Delete,
    /// A patch of the subresource `status`
    Status,
    /// A get of the subresource `scale`
    Scale,
    /// A get of /openapi/v2
    OpenapiV2,
    /// A get of the OpenAPI v3 document of the object's group and version
    OpenapiV3,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Format {
    Json,
    Protobuf,
    Yaml,
    Table,
    Metadata,
    /// JSON in a version that is not the stored one
    OtherVersion,
}

impl Cell {
    /// Whether the API has this combination.
    pub(super) fn exists(self) -> bool {
        let is_custom = self.shape.is_custom();
        if matches!(self.verb, Verb::OpenapiV2 | Verb::OpenapiV3) {
            // The documents don't depend on objects, and only this shape has large ones.
            return self.shape == Shape::ManyCrds && matches!(self.format, Format::Json | Format::Protobuf);
        }

        let has_verb = is_custom || !matches!(self.verb, Verb::Status | Verb::Scale);
        let has_format = match self.format {
            Format::Protobuf => !is_custom,
            // With a webhook, all formats are in the other version.
            Format::OtherVersion => is_custom && self.shape != Shape::Webhook,
            Format::Yaml => !self.is_watch(),
            Format::Json | Format::Table | Format::Metadata => true,
        };
        has_verb && has_format
    }

    fn is_watch(self) -> bool {
        matches!(self.verb, Verb::StreamingList | Verb::Watch | Verb::Event)
    }

    /// `resource_version` is that of the stored object, or the one after which a watch waits for its event.
    pub(super) fn request(self, sample: Sample, resource_version: &str) -> Call {
        let is_converted = self.format == Format::OtherVersion || self.shape == Shape::Webhook;
        let version = if is_converted { "v2" } else { "v1" };
        let collection = sample.collection(version);
        let object = format!("{collection}/{NAME}");
        let dry_run = |path: &str| format!("{path}?dryRun=All&fieldManager=matrix");
        let write = |name: &str, resource_version: &str| sample.create(version, name, resource_version);

        let call = match self.verb {
            Verb::Get => Call::get(object),
            Verb::List => Call::get(collection),
            Verb::StreamingList => Listing::Streaming.call(Call::get(collection)),
            Verb::Watch => Call::get(format!("{collection}?watch=1")),
            Verb::Event => Call::get(format!("{collection}?watch=1&resourceVersion={resource_version}")),
            Verb::Create => Call { path: dry_run(&collection), ..write("new", "") },
            Verb::Update => {
                Call { method: http::Method::PUT, path: dry_run(&object), ..write(NAME, resource_version) }
            }
            Verb::Patch => Call::patch(dry_run(&object), MERGE_PATCH, NEW_LABEL),
            Verb::Apply => {
                Call::patch(dry_run(&object) + "&force=true", APPLY, write(NAME, resource_version).body)
            }
            Verb::Delete => Call::delete(dry_run(&object)),
            Verb::Status => {
                Call::patch(dry_run(&(object + "/status")), MERGE_PATCH, r#"{"status":{"replicas":1}}"#)
            }
            Verb::Scale => Call::get(object + "/scale"),
            Verb::OpenapiV2 => Call::get("/openapi/v2"),
            Verb::OpenapiV3 => Call::get(format!("/openapi/v3/{}", sample.api(version))),
        };
        call.accept(self.media_type())
    }

    fn media_type(self) -> &'static str {
        match self.format {
            Format::Json | Format::OtherVersion => JSON,
            Format::Protobuf if self.verb == Verb::OpenapiV2 => {
                "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
            }
            Format::Protobuf if self.verb == Verb::OpenapiV3 => {
                "application/com.github.proto-openapi.spec.v3@v1.0+protobuf"
            }
            Format::Protobuf => PROTOBUF,
            Format::Yaml => "application/yaml",
            Format::Table => "application/json;as=Table;v=v1;g=meta.k8s.io",
            Format::Metadata if self.verb == Verb::List => {
                "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
            }
            Format::Metadata => "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
        }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:15}{:14}{:14}{:7}",
            value_name(&self.verb),
            value_name(&self.format),
            value_name(&self.shape),
            self.clients
        )
    }
}
