//! The object name in a URL.

use pintle_meta::Status;

/// Checks that a storage key can have this name.
///
/// # Errors
/// 400.
pub fn check_object_name(name: &str) -> Result<(), Status> {
    let problems = pintle_meta::names::path_segment_name(name);
    if problems.is_empty() {
        return Ok(());
    }

    let name = pintle_meta::field::go_quote(name);
    Err(Status::bad_request(format!("Name parameter invalid: {name}: {}", problems.join(";"))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_are_no_path_segments_are_rejected() {
        assert_eq!(check_object_name("a b"), Ok(()));
        for (name, want) in [
            ("..", "Name parameter invalid: \"..\": may not be '..'"),
            ("a%/", "Name parameter invalid: \"a%/\": may not contain '/';may not contain '%'"),
        ] {
            assert_eq!(check_object_name(name).unwrap_err().message, want);
        }
    }
}
