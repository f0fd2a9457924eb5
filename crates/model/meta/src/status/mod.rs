//! `Status`: the error type of the API, and the response of a successful delete.
//!
//! `reasons` has a constructor for each reason. The messages are those of Kubernetes, because clients match on them.

mod reasons;

pub use reasons::Reason;

use crate::value::{List, Map, Str, Value};
use std::fmt;

/// One of `details.causes`.
#[derive(Clone, Debug, PartialEq)]
pub struct Cause {
    /// Machine-readable reason, such as `FieldValueRequired`.
    pub reason: Str,
    /// Human-readable message.
    pub message: String,
    /// The invalid field, if the cause is about a field.
    pub field: String,
}

/// The object that a Status is about.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Details {
    /// Object name.
    pub name: Str,
    /// API group.
    pub group: Str,
    /// Plural name of the resource, or the kind for validation errors.
    pub kind: Str,
    /// Object uid.
    pub uid: Str,
    /// The individual errors.
    pub causes: Vec<Cause>,
    /// How long the client should wait before the next attempt. 0 leaves it out.
    pub retry_after_seconds: u32,
}

/// The outcome of a request that does not return an object. As an error it contains the HTTP code of the response.
#[derive(Clone, Debug, PartialEq)]
pub struct Status {
    /// HTTP code.
    pub code: u16,
    /// The reason of a failure. Empty for success and for a few internal errors of Kubernetes.
    pub reason: Reason,
    /// Reason that another server gave, such as a webhook. It may be any text, and is sent instead of `reason`.
    pub foreign_reason: Str,
    /// Human-readable message. Some clients match on it.
    pub message: String,
    /// The object that the status is about.
    pub details: Option<Box<Details>>,
    /// `metadata.continue`: a token to continue a list whose revision is compacted, otherwise "".
    pub continue_token: Str,
}

impl Status {
    /// The response of a completed delete.
    pub fn deleted(details: Details) -> Status {
        Status { details: Some(Box::new(details)), ..Status::failure(200, Reason::Unknown, "") }
    }

    /// The response of a completed action.
    pub fn created() -> Status {
        Status::failure(201, Reason::Unknown, "")
    }

    /// Reads the Status of another server. A code that HTTP does not have becomes 500.
    pub fn from_document(document: &Value) -> Status {
        let code = document["code"].as_int().unwrap_or_default();
        let code = u16::try_from(code.max(0)).ok().filter(|code| *code < 1000).unwrap_or(500);
        let details = &document["details"];

        Status {
            foreign_reason: document.text_at(&["reason"]).into(),
            details: details.as_map().map(|_| Box::new(Details::from_document(details))),
            ..Status::failure(code, Reason::Unknown, document.text_at(&["message"]))
        }
    }

    /// Whether this is a success.
    pub fn is_success(&self) -> bool {
        self.code < 400
    }

    /// The document that clients receive.
    pub fn to_value(&self) -> Value {
        let mut map = Map::new();
        map.insert("kind", "Status");
        map.insert("apiVersion", "v1");

        let mut meta = Map::new();
        insert_text(&mut meta, "continue", &self.continue_token);
        map.insert("metadata", meta);

        map.insert("status", if self.is_success() { "Success" } else { "Failure" });
        insert_text(&mut map, "message", &self.message);
        let reason = if self.foreign_reason.is_empty() { self.reason.as_str() } else { &self.foreign_reason };
        insert_text(&mut map, "reason", reason);

        if let Some(details) = &self.details {
            map.insert("details", details.to_map());
        }

        // Kubernetes omits the code of a plain success.
        if self.code != 200 {
            map.insert("code", i64::from(self.code));
        }
        Value::Map(map)
    }

    /// The same status with a token to continue the list.
    #[must_use]
    pub fn with_continue(mut self, token: impl Into<Str>) -> Status {
        self.continue_token = token.into();
        self
    }

    /// The same status with `seconds` to wait before the next attempt.
    #[must_use]
    pub fn retry_after(mut self, seconds: u32) -> Status {
        self.details.get_or_insert_default().retry_after_seconds = seconds;
        self
    }
}

impl Details {
    fn from_document(document: &Value) -> Details {
        let text = |name: &str| Str::from(document.text_at(&[name]));
        let cause = |cause: &Value| Cause {
            reason: cause.text_at(&["reason"]).into(),
            message: cause.text_at(&["message"]).to_owned(),
            field: cause.text_at(&["field"]).to_owned(),
        };
        let seconds = document["retryAfterSeconds"].as_int().and_then(|seconds| u32::try_from(seconds).ok());

        Details {
            name: text("name"),
            group: text("group"),
            kind: text("kind"),
            uid: text("uid"),
            causes: document.items_at(&["causes"]).iter().map(cause).collect(),
            retry_after_seconds: seconds.unwrap_or_default(),
        }
    }

    fn to_map(&self) -> Map {
        let mut map = Map::new();
        insert_text(&mut map, "name", &self.name);
        insert_text(&mut map, "group", &self.group);
        insert_text(&mut map, "kind", &self.kind);
        insert_text(&mut map, "uid", &self.uid);

        if !self.causes.is_empty() {
            map.insert("causes", self.causes.iter().map(Cause::to_value).collect::<List>());
        }
        if self.retry_after_seconds > 0 {
            map.insert("retryAfterSeconds", i64::from(self.retry_after_seconds));
        }
        map
    }
}

impl Cause {
    fn to_value(&self) -> Value {
        let mut map = Map::new();
        insert_text(&mut map, "reason", &self.reason);
        insert_text(&mut map, "message", &self.message);
        insert_text(&mut map, "field", &self.field);
        Value::Map(map)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Status {}

fn insert_text(map: &mut Map, key: &str, text: &str) {
    if !text.is_empty() {
        map.insert(key, text);
    }
}
