//! Values that could not be decrypted, and another attempt to read them.

use super::view::ResourceView;
use crate::error::Result;
use crate::reflector::initial_list::read_range;

impl ResourceView {
    /// Whether the cache has a value that it can't read. The start of each list then looks at all objects of its range.
    pub fn has_unreadable_value(&self) -> bool {
        self.resource.read(|state| state.map.unreadable() > 0)
    }

    /// Reads the cached values that could not be decrypted from storage again. If some can be decrypted now, the
    /// watches of the resource expire. Returns why the first of the others still can't.
    ///
    /// # Errors
    /// [`Storage`](crate::Error::Storage).
    pub async fn reload_undecryptable(&self) -> Result<Option<String>> {
        let Some(range) = self.resource.undecryptable_range() else { return Ok(None) };
        let (_, kvs) = read_range(&self.context, range).await?;
        let failure = kvs.iter().find_map(|kv| kv.bytes().err()).map(str::to_owned);

        let values = self.resource.replace_undecryptable(kvs);
        if values > 0 {
            let prefix = String::from_utf8_lossy(&self.resource.prefix);
            tracing::info!(%prefix, values, "stored values can be decrypted again; their watches expire");
        }
        Ok(failure)
    }
}
