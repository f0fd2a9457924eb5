//! Maintainer of the Debian package: whoever builds it, by the variables that Debian's own tools read.

use crate::failure::Failure;
use std::env::{self, VarError};

const UNKNOWN_NAME: &str = "Unknown packager";
/// Debian requires an address. Nobody can have one in `.invalid` (RFC 2606).
const UNKNOWN_ADDRESS: &str = "unknown@packager.invalid";

/// `NAME <ADDRESS>`, from `DEBFULLNAME` and `DEBEMAIL`.
///
/// # Errors
/// If a value does not fit into that form.
pub(super) fn from_environment() -> Result<String, Failure> {
    maintainer(&variable("DEBFULLNAME")?, &variable("DEBEMAIL")?)
}

/// Empty if it is not set.
fn variable(name: &str) -> Result<String, Failure> {
    match env::var(name) {
        Ok(value) => Ok(value),
        Err(VarError::NotPresent) => Ok(String::new()),
        Err(VarError::NotUnicode(_)) => Err(Failure::Found(format!("{name} is not UTF-8"))),
    }
}

/// As for dch(1), `email` may be `NAME <ADDRESS>`, and `full_name` replaces that name.
fn maintainer(full_name: &str, email: &str) -> Result<String, Failure> {
    let bracketed = email.strip_suffix('>').and_then(|rest| rest.split_once('<'));
    let (name_in_email, address) = bracketed.unwrap_or(("", email));

    let names = [full_name.trim(), name_in_email.trim()];
    let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or(UNKNOWN_NAME);
    let address = if address.is_empty() { UNKNOWN_ADDRESS } else { address };

    let is_reserved = |character: char| character.is_control() || matches!(character, '<' | '>');
    if name.contains(is_reserved) || address.contains(is_reserved) || !address.contains('@') {
        return Err(Failure::Found(format!(
            "{name:?} with the address {address:?} is no valid maintainer: check DEBFULLNAME and DEBEMAIL"
        )));
    }
    Ok(format!("{name} <{address}>"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_read_as_by_dch() {
        for (full_name, email, expected) in [
            ("", "", "Unknown packager <unknown@packager.invalid>"),
            ("Team", "team@example.com", "Team <team@example.com>"),
            ("", "Team <team@example.com>", "Team <team@example.com>"),
            ("Other", "Team <team@example.com>", "Other <team@example.com>"),
        ] {
            assert_eq!(maintainer(full_name, email).unwrap(), expected);
        }
    }

    #[test]
    fn values_that_would_damage_the_control_file_are_rejected() {
        for (full_name, email) in [("Team\nEssential: yes", ""), ("Team", "team"), ("", "<team@example.com")]
        {
            let error = maintainer(full_name, email).unwrap_err().to_string();
            assert!(error.ends_with("check DEBFULLNAME and DEBEMAIL"), "{error}");
        }
    }
}
