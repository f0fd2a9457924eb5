//! Protobuf messages of OpenAPI documents: one line per message that a document can contain.
//!
//! `VERSION MESSAGE FIELD=NUMBER:TYPE...`; `*TYPE` is repeated, `|FIELD` is part of a oneof.

use super::proto::{self, Field};
use crate::failure::Failure;
use crate::go::Checkout;
use std::collections::BTreeSet;

/// Module with the `.proto` files, in the checkout.
const MODULE: &str = "vendor/github.com/google/gnostic-models";

/// Generates the table.
pub(super) fn make(checkout: &Checkout) -> Result<String, Failure> {
    let mut text = String::new();
    for version in ["v2", "v3"] {
        let path = checkout.root().join(format!("{MODULE}/openapi{version}/OpenAPI{version}.proto"));
        let messages = proto::messages(&path)?;
        if !messages.contains_key("Document") {
            return Err(Failure::file(&path, "has no message Document"));
        }

        let mut wanted = BTreeSet::new();
        let mut pending = vec!["Document"];
        while let Some(name) = pending.pop() {
            if let Some(fields) = messages.get(name)
                && wanted.insert(name)
            {
                pending.extend(fields.iter().map(|field| field.ty.as_str()));
            }
        }

        for name in wanted {
            let fields: String = messages[name].iter().map(field_word).collect();
            text.push_str(&format!("{version} {name}{fields}\n"));
        }
    }
    Ok(text)
}

fn field_word(field: &Field) -> String {
    let choice = if field.is_in_oneof { "|" } else { "" };
    let repeated = if field.is_repeated { "*" } else { "" };
    format!(" {choice}{}={}:{repeated}{}", field.name, field.number, field.ty)
}
