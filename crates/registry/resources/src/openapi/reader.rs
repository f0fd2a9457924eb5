//! Reads one OpenAPI document piece by piece. Members are sorted by name, across all parts. So the reader first looks at
//! the outline of each CRD and plans their order. It then holds one member at a time.

use super::documents::{Content, Document};
use super::generator::{CustomVersion, OpenApiGenerator};
use super::part::{Encoding, Format, Part};
use crate::served::ServedVersion;
use bytes::Bytes;
use pintle_flowcontrol::cpu::check_slice;
use pintle_meta::value::to_json;
use pintle_meta::{Str, Value};
use pintle_schema::openapi::proto::Form;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::task::coop::consume_budget;

/// Memory for the plan of one version of a CRD, in bytes.
const PLAN_BYTES_PER_CRD: usize = 2048;
/// Memory for the plan of the built-in resources in version 2, in bytes.
const PLAN_BYTES_BUILT_IN: usize = 256 * 1024;

/// The bytes of one document, in pieces.
#[derive(Debug)]
pub struct DocumentReader {
    generator: OpenApiGenerator,
    format: Format,
    release: Str,
    /// In version 2, the first one has the built-in resources.
    sources: Vec<Source>,
    steps: VecDeque<Step>,
}

/// Where some members of a document come from.
#[derive(Debug)]
enum Source {
    /// A part that all readers of the document hold.
    Held(Arc<Part>),
    /// A part that may leave the cache between two of its members.
    Custom(CustomVersion),
}

/// A member of a part. A document can have tens of thousands, so the indexes are small.
#[derive(Clone, Copy, Debug)]
struct MemberId {
    source: u32,
    member: u32,
}

/// One piece of a document.
#[derive(Debug)]
enum Step {
    Bytes(Box<Bytes>),
    Member(MemberId),
    /// The first member of a section in JSON, which has no comma.
    FirstMember(MemberId),
}

/// The members of a document by their sections and names.
type Plan = BTreeMap<(usize, Str), Planned>;

struct Planned {
    id: MemberId,
    /// `None` for the definition of a custom object.
    length: Option<usize>,
    kinds: Value,
}

impl Document<'_> {
    /// Memory that [`OpenApiGenerator::read`] takes until it returns, in bytes.
    pub fn work_size(&self) -> usize {
        let of_version = |version: &ServedVersion| PLAN_BYTES_PER_CRD * version.resources.len();
        match &self.content {
            Content::V2 => PLAN_BYTES_BUILT_IN + self.of.custom.values().map(of_version).sum::<usize>(),
            Content::Custom(version) => of_version(version),
            Content::BuiltIn(_) | Content::Extension(_) => 0,
        }
    }
}

impl OpenApiGenerator {
    /// Starts to read a document.
    pub async fn read(&self, document: &Document<'_>, encoding: Encoding) -> DocumentReader {
        let form = if matches!(document.content, Content::V2) { Form::V2 } else { Form::V3 };
        let format = Format { form, encoding };
        let built_in = &document.of.built_in;
        let mut reader = DocumentReader {
            generator: self.clone(),
            format,
            release: built_in.release.clone(),
            sources: Vec::new(),
            steps: VecDeque::new(),
        };

        match &document.content {
            Content::V2 => reader.plan_v2(document).await,
            Content::Custom(version) => {
                let mut plan = Plan::new();
                reader.add_custom(&mut plan, version).await;
                reader.add_steps(&plan).await;
            }
            Content::BuiltIn(name) => {
                reader.add_bytes(self.built_in_v3(built_in, name, &document.hash, format).await);
            }
            Content::Extension(fetched) => reader.add_bytes(fetched.encoded(encoding)),
        }
        reader
    }
}

impl DocumentReader {
    /// The next piece; `None` at the end.
    pub async fn next(&mut self) -> Option<Bytes> {
        Some(match self.steps.pop_front()? {
            Step::Bytes(bytes) => *bytes,
            Step::Member(id) => self.member(id).await,
            Step::FirstMember(id) => self.member(id).await.slice(",".len()..),
        })
    }

    async fn member(&self, id: MemberId) -> Bytes {
        let source = &self.sources[id.source as usize];
        let part = self.part(source).await;
        let member = &part.members[id.member as usize];
        if let Some(bytes) = &member.bytes {
            return bytes.clone();
        }

        let Source::Custom(custom) = source else { unreachable!("only an outline lacks a definition") };
        self.generator.definition(custom, member, self.format).await
    }

    async fn part(&self, source: &Source) -> Arc<Part> {
        check_slice();
        consume_budget().await;

        let built_in = match self.sources.first() {
            Some(Source::Held(part)) => Some(&**part),
            Some(Source::Custom(_)) | None => None,
        };
        match source {
            Source::Held(part) => Arc::clone(part),
            Source::Custom(custom) => {
                self.generator.outline(custom, &self.release, built_in, self.format).await
            }
        }
    }

    async fn plan_v2(&mut self, document: &Document<'_>) {
        let documents = document.of;
        let mut plan = Plan::new();
        let built_in = self.generator.built_in_v2(&documents.built_in, self.format).await;
        plan.extend(self.add_source(Source::Held(built_in)).await);
        for version in documents.custom.values() {
            self.add_custom(&mut plan, version).await;
        }

        if documents.extensions.values().any(|documents| documents.v2.is_some()) {
            let known = plan.iter().map(|((section, name), planned)| (*section, name, &planned.kinds));
            let known: Vec<_> = known.collect();
            let extensions =
                self.generator.extensions_v2(documents, &document.hash, known.into_iter(), self.format).await;

            // They replace members, because extension servers add their kinds to built-in definitions.
            plan.extend(self.add_source(Source::Held(extensions)).await);
        }
        self.add_steps(&plan).await;
    }

    /// Of two members with one name, the earlier one counts.
    async fn add_custom(&mut self, plan: &mut Plan, version: &ServedVersion) {
        for (resource, at) in &version.resources {
            let custom = CustomVersion { resource: Arc::clone(resource), at: *at };
            for (name, planned) in self.add_source(Source::Custom(custom)).await {
                plan.entry(name).or_insert(planned);
            }
        }
    }

    /// Returns the members of the source.
    async fn add_source(&mut self, source: Source) -> Vec<((usize, Str), Planned)> {
        let part = self.part(&source).await;
        let source_index = u32::try_from(self.sources.len()).expect("the sources fit into memory");
        self.sources.push(source);

        let mut members = Vec::with_capacity(part.members.len());
        for (member, index) in part.members.iter().zip(0..) {
            let planned = Planned {
                id: MemberId { source: source_index, member: index },
                length: member.bytes.as_ref().map(Bytes::len),
                kinds: member.kinds.clone(),
            };
            members.push(((member.section, member.name.clone()), planned));
        }
        members
    }

    /// Puts the members of `plan` into the frame of the first source.
    async fn add_steps(&mut self, plan: &Plan) {
        let frame = self.part(&self.sources[0]).await.frame.clone();
        let mut sections: Vec<Vec<&Planned>> = self.format.sections().iter().map(|_| Vec::new()).collect();
        for ((section, _), planned) in plan {
            sections[*section].push(planned);
        }

        match self.format.encoding {
            Encoding::Json => self.add_json_steps(&frame, &sections),
            Encoding::Protobuf => self.add_protobuf_steps(frame, &sections),
        }
    }

    fn add_json_steps(&mut self, frame: &Value, sections: &[Vec<&Planned>]) {
        let mut frame = Bytes::from(to_json(frame));
        for members in sections {
            let opening = frame.windows(2).position(|pair| pair == b"{}");
            self.add_bytes(frame.split_to(opening.expect("the frame has each section as an empty map") + 1));

            let Some((first, others)) = members.split_first() else { continue };
            self.steps.push_back(Step::FirstMember(first.id));
            self.steps.extend(others.iter().map(|planned| Step::Member(planned.id)));
        }
        self.add_bytes(frame);
    }

    /// The length of the definition of a custom object is not known yet, so it brings a header of its own. The members
    /// between two of them share one.
    fn add_protobuf_steps(&mut self, mut frame: Value, sections: &[Vec<&Planned>]) {
        for section in self.format.sections() {
            frame.take_at(&section.path[..1]);
        }
        self.add_bytes(self.format.document(&frame));

        for (section, members) in self.format.sections().iter().zip(sections) {
            for run in members.chunk_by(|a, b| a.length.is_some() && b.length.is_some()) {
                if let Some(length) = run.iter().map(|planned| planned.length).sum() {
                    self.add_bytes(section.protobuf_header(length));
                }
                self.steps.extend(run.iter().map(|planned| Step::Member(planned.id)));
            }
        }
    }

    fn add_bytes(&mut self, bytes: Bytes) {
        self.steps.push_back(Step::Bytes(Box::new(bytes)));
    }
}
