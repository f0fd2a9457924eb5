//! Field managers: records in `metadata.managedFields` which client manages which fields. After defaulting,
//! so that defaults belong to the client; before mutating admission, whose additions have no manager.

use super::WriteContext;
use pintle_meta::field::is_printable;
use pintle_meta::{Str, Value};
use pintle_schema::managed_fields::{self, FieldSet, OneVersion};
use pintle_schema::resource::View;
use pintle_schema::validation::object_meta::FIELD_MANAGER_MAX;
use pintle_schema::{Resource, Struct};

/// Makes the client the manager of all fields of a new object.
pub(super) fn track_create(ctx: &WriteContext, object: &mut Value) {
    let zero = pintle_schema::decode::zero(&ctx.endpoint.version().schema);
    track_update(ctx, object, &zero);
}

/// Makes the client the manager of the fields in which `document` differs from `live`.
pub(super) fn track_update(ctx: &WriteContext, document: &mut Value, live: &Value) {
    managed_fields::update(&FieldManager::new(ctx).write(), live, document);
}

/// Fields that this request can't change.
fn ignored_fields(ctx: &WriteContext) -> FieldSet {
    let resets: &[Str] = match ctx.endpoint.subresource() {
        Some(sub) => &sub.resets,
        None => &ctx.endpoint.resource.flags.resets,
    };
    FieldSet::of_names(resets.iter().map(Str::as_str))
}

/// `fieldManager`, else the client's own name: its user agent up to the first slash.
fn manager_name(ctx: &WriteContext) -> String {
    if let Some(given) = ctx.query.first("fieldManager").filter(|given| !given.is_empty()) {
        return given.to_owned();
    }

    let agent = ctx.head.headers.get(http::header::USER_AGENT).map(|value| value.as_bytes());
    let agent = String::from_utf8_lossy(agent.unwrap_or_default());
    let name = agent.split('/').next().unwrap_or_default();

    let mut manager = String::new();
    for letter in name.chars().filter(|letter| is_printable(*letter)) {
        if manager.len() + letter.len_utf8() > FIELD_MANAGER_MAX {
            break;
        }
        manager.push(letter);
    }
    manager
}

/// Field manager of a request, with what [`managed_fields::Write`] borrows.
pub(super) struct FieldManager<'a> {
    resource: &'a Resource,
    /// What documents of a view have instead of the resource's versions.
    view: Option<OneVersion>,
    schema: &'a Struct,
    api_version: String,
    manager: String,
    subresource: &'a str,
    ignored: FieldSet,
    now: String,
}

impl<'a> FieldManager<'a> {
    /// Field manager of this request.
    pub(super) fn new(ctx: &'a WriteContext) -> FieldManager<'a> {
        let endpoint = &ctx.endpoint;
        let api_version = endpoint.document_kind().group_version().to_string();
        let schema = endpoint.document_schema();
        let view = if *endpoint.view() == View::Whole {
            None
        } else {
            Some(OneVersion { api_version: api_version.as_str().into(), schema: schema.clone() })
        };

        FieldManager {
            resource: &endpoint.resource,
            view,
            schema,
            api_version,
            manager: manager_name(ctx),
            subresource: ctx.subresource(),
            ignored: ignored_fields(ctx),
            now: ctx.now(),
        }
    }

    pub(super) fn write(&self) -> managed_fields::Write<'_> {
        managed_fields::Write {
            versions: match &self.view {
                Some(view) => view,
                None => self.resource,
            },
            schema: self.schema,
            api_version: &self.api_version,
            manager: &self.manager,
            subresource: self.subresource,
            ignored: &self.ignored,
            now: &self.now,
        }
    }
}
