//! Formats errors for logs.

use std::error::Error;

/// Formats an error and all its sources in one line.
pub fn error_chain(error: &dyn Error) -> String {
    let mut message = error.to_string();

    let mut cause = error.source();
    while let Some(error) = cause {
        let cause_message = error.to_string();
        // Many errors already print their source.
        if !message.ends_with(&cause_message) {
            message.push_str(": ");
            message.push_str(&cause_message);
        }
        cause = error.source();
    }

    message
}
