//! Conversions for field managers, which cannot wait for a webhook. They look up each conversion in a table.
//! If one is missing, they fail, and their caller asks the webhook and starts them again.

use super::Conversions;
use parking_lot::Mutex;
use pintle_meta::{Status, Str, Value};
use pintle_schema::Resource;

/// The conversions by a webhook that one attempt of a write needs.
#[derive(Debug, Default)]
pub struct ConversionTable(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    finished: Vec<(Conversion, Result<Value, String>)>,
    /// The conversion that was not found.
    missing: Option<Conversion>,
}

#[derive(Debug, PartialEq)]
struct Conversion {
    /// Group and version of the document.
    from: Str,
    /// Wanted group and version.
    to: Str,
    document: Value,
}

impl ConversionTable {
    /// `document`, converted from the group and version `from` to `to`.
    ///
    /// # Errors
    /// That of the webhook. If it was not asked yet, one that [`ConversionTable::complete`] makes obsolete.
    pub fn get(&self, document: Value, from: &str, to: &str) -> Result<Value, String> {
        if from == to {
            return Ok(document);
        }

        let wanted = Conversion { from: from.into(), to: to.into(), document };
        let mut state = self.0.lock();
        if let Some((_, result)) = state.finished.iter().find(|(conversion, _)| *conversion == wanted) {
            return result.clone();
        }

        state.missing.get_or_insert(wanted);
        Err(format!("the conversion from {from} to {to} has not finished"))
    }

    /// Repeats `compute` until it finds all conversions that it looks up, and returns its last result. It
    /// must look up the same documents each time. The table is empty afterwards.
    ///
    /// # Errors
    /// Those of `compute`.
    pub async fn complete<T>(
        &self,
        conversions: &Conversions,
        resource: &Resource,
        compute: impl Fn() -> Result<T, Status>,
    ) -> Result<T, Status> {
        loop {
            let result = compute();
            let missing = self.0.lock().missing.take();
            let Some(missing) = missing else {
                self.0.lock().finished.clear();
                return result;
            };

            let converted = Box::pin(missing.run(conversions, resource)).await;
            self.0.lock().finished.push((missing, converted.map_err(|status| status.message)));
        }
    }
}

impl Conversion {
    async fn run(&self, conversions: &Conversions, resource: &Resource) -> Result<Value, Status> {
        let version = |api_version: &str| resource.version_of(api_version).ok_or_else(Status::no_such_path);
        let from = version(&self.from)?;
        let to = version(&self.to)?;
        conversions.convert(resource, from, to, self.document.clone()).await
    }
}
