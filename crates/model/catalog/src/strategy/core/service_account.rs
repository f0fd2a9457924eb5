//! ServiceAccount: references to secrets have a name only, because the secrets are in the same namespace.

use crate::fields::items_mut;
use pintle_meta::{Map, Value};
use pintle_schema::{Strategy, ValidationContext};

/// core ServiceAccount.
#[derive(Debug)]
pub(super) struct ServiceAccount;

impl Strategy for ServiceAccount {
    fn prepare_for_create(&self, object: &mut Value, _ctx: &ValidationContext<'_>) {
        let has_other_fields =
            |secret: &Value| secret.as_map().is_some_and(|map| map.keys().any(|key| key != "name"));
        if !object.items_at(&["secrets"]).iter().any(has_other_fields) {
            return;
        }

        for secret in items_mut(object, &["secrets"]).iter_mut().filter(|secret| has_other_fields(secret)) {
            let name = secret.get("name").map(|name| ("name".into(), name.clone()));
            *secret = Value::Map(name.into_iter().collect::<Map>());
        }
    }

    fn prepare_for_update(&self, object: &mut Value, _old: &Value, ctx: &ValidationContext<'_>) {
        self.prepare_for_create(object, ctx);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn secret_references_have_name_only() {
        let mut account =
            parse(br#"{"secrets":[{"name":"a"},{"kind":"Secret","name":"b"},{"kind":"x"}]}"#).unwrap();
        ServiceAccount.prepare_for_create(&mut account, &ValidationContext::default());
        assert_eq!(account, parse(br#"{"secrets":[{"name":"a"},{"name":"b"},{}]}"#).unwrap());
    }
}
