//! A case: requests that are sent one after the other, and that depend on no other case.

use crate::{Fallible, data, tree};
use pintle_meta::Value;
use std::fmt;
use std::path::Path;

/// Name of the objects of a case. Each run replaces it with a name of its own.
pub(crate) const NAME: &str = "case00000";
/// Stands for the resourceVersion of the last object that the same server returned.
pub(crate) const RESOURCE_VERSION: &str = "$resourceVersion";
/// Stands for the resourceVersion of the first object that the same server returned.
pub(crate) const FIRST_VERSION: &str = "$firstVersion";
/// Stands for the continue token of the last list that the same server returned.
pub(crate) const CONTINUE: &str = "$continue";

pub(crate) const APPLY: &str = "application/apply-patch+yaml";
pub(crate) const JSON: &str = "application/json";
pub(crate) const JSON_PATCH: &str = "application/json-patch+json";
pub(crate) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(crate) const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";

#[derive(Clone)]
pub(crate) struct Case {
    /// Name of the generator, for the summary.
    pub(crate) origin: String,
    pub(crate) steps: Vec<Step>,
}

/// One request.
#[derive(Clone)]
pub(crate) struct Step {
    pub(crate) method: String,
    /// Path and query.
    pub(crate) path: String,
    /// Media type of the body; for a GET, of the response.
    pub(crate) content_type: String,
    /// Null for a request without a body.
    pub(crate) body: Value,
}

impl Case {
    /// Reads a file that `write` wrote.
    pub(crate) fn read(file: &Path) -> Fallible<Case> {
        let steps = Step::all_in(&data::document(file)?);
        let is_request = |step: &Step| !step.method.is_empty() && step.path.starts_with('/');
        if steps.is_empty() || !steps.iter().all(is_request) {
            let file = file.display();
            return Err(format!("{file}: expected a list of requests with method and path").into());
        }
        Ok(Case { origin: "replay".to_owned(), steps })
    }

    /// Writes the steps as a JSON list, one in each line.
    pub(crate) fn write(&self, file: &Path) -> Fallible<()> {
        let lines: Vec<String> = self.steps.iter().map(|step| tree::json(&step.document())).collect();
        let written = std::fs::write(file, format!("[\n{}\n]\n", lines.join(",\n")));
        Ok(written.map_err(|error| format!("{}: {error}", file.display()))?)
    }

    /// Length of all bodies, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.steps.iter().map(|step| tree::json(&step.body).len()).sum()
    }
}

impl Step {
    /// Request with a body in JSON.
    pub(crate) fn new(method: &str, path: impl Into<String>, body: Value) -> Step {
        Step { method: method.to_owned(), path: path.into(), content_type: JSON.to_owned(), body }
    }

    pub(crate) fn patch(content_type: &str, path: impl Into<String>, body: Value) -> Step {
        Step { content_type: content_type.to_owned(), ..Step::new("PATCH", path, body) }
    }

    pub(crate) fn get(accept: &str, path: impl Into<String>) -> Step {
        Step { content_type: accept.to_owned(), ..Step::new("GET", path, Value::Null) }
    }

    /// Steps in a document: a map with `method`, `path`, and optionally `type` and `body`, or lists of those.
    pub(crate) fn all_in(document: &Value) -> Vec<Step> {
        if let Some(list) = document.as_list() {
            return list.iter().flat_map(Step::all_in).collect();
        }
        vec![Step {
            method: document.text_at(&["method"]).to_owned(),
            path: document.text_at(&["path"]).to_owned(),
            content_type: document["type"].as_str().unwrap_or(JSON).to_owned(),
            body: document["body"].clone(),
        }]
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.path.contains("dryRun=All")
    }

    pub(crate) fn is_watch(&self) -> bool {
        self.path.contains("watch=true")
    }

    fn document(&self) -> Value {
        Value::from([
            ("method", self.method.as_str().into()),
            ("path", self.path.as_str().into()),
            ("type", self.content_type.as_str().into()),
            ("body", self.body.clone()),
        ])
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.method, self.path)?;
        if self.content_type != JSON {
            write!(out, " ({})", self.content_type)?;
        }
        if !self.body.is_null() {
            write!(out, "\n    {}", tree::json(&self.body))?;
        }
        Ok(())
    }
}
