//! Values of the string types with the marker `+enum`: their constants, which any API package may declare.

use super::names::definition_name;
use super::packages::ApiPackage;
use crate::failure::Failure;
use crate::go::{Checkout, Declaration, Keyword, Type, marker_values, tokens};
use std::collections::{BTreeSet, HashMap};

/// Values by the name of their type in OpenAPI.
pub(super) struct Enums(HashMap<String, BTreeSet<String>>);

impl Enums {
    pub(super) fn read(checkout: &Checkout, packages: &[ApiPackage]) -> Result<Enums, Failure> {
        let mut enums: HashMap<String, BTreeSet<String>> = HashMap::new();
        for package in packages {
            let package = checkout.package(&package.path)?;
            for constant in
                package.declarations.iter().filter(|declaration| declaration.keyword == Keyword::Const)
            {
                let Some((left, value)) = tokens::split_once(&constant.tokens, "=") else { continue };

                // `A T = "a"`, or `A = T("a")`
                let converted_to = tokens::split_once(value, "(").map_or(&[][..], |(ty, _)| ty);
                let ty = if left.len() > 1 { &left[1..] } else { converted_to };
                let ty = checkout.resolve(&constant.source, &Type::parse(ty))?;
                if let Some(ty) = ty.filter(|ty| is_enum(ty)) {
                    let value = checkout.string(&constant.source, value)?;
                    enums.entry(definition_name(&ty)).or_default().insert(value);
                }
            }
        }
        Ok(Enums(enums))
    }

    /// Flag of a field whose elements have the type `ty`, if that is an enum with values.
    pub(super) fn flag(&self, ty: &Declaration) -> Option<String> {
        let word =
            |value: &String| if value.is_empty() { "\"\"".to_owned() } else { value.replace(' ', "%20") };
        let words: Vec<String> = self.0.get(&definition_name(ty))?.iter().map(word).collect();
        Some(format!("enum={}", words.join("|")))
    }
}

fn is_enum(ty: &Declaration) -> bool {
    !marker_values(ty.markers(), "enum").is_empty()
}
