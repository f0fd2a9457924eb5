//! Schemas and CEL expressions of custom resources.

use pintle_samples::documents::Choices;
use pintle_samples::{expressions, schemas};
use proptest::collection::vec;
use proptest::prelude::*;

proptest! {
    #![proptest_config(super::config())]

    #[test]
    fn cost_limit_stops_each_expression(bytes in vec(any::<u8>(), 0..200)) {
        expressions::check(&expressions::expression(&mut Choices(&bytes)));
    }

    #[test]
    fn random_texts_are_no_expressions(text in r"[a-z0-9.()\[\]{}?:,!&|<>=+*/%'\\ -]{0,60}") {
        expressions::check(&text);
    }

    #[test]
    fn schemas_of_accepted_crds_can_be_used(bytes in vec(any::<u8>(), 0..300)) {
        let mut choices = Choices(&bytes);
        let object = schemas::object(&mut choices);
        schemas::check(&schemas::schema(&mut choices), &object);
    }
}
