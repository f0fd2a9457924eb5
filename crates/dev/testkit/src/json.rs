//! JSON as text, for the tests of code that parses it.
//!
//! `serde_json::json!` sorts keys, drops duplicate ones and can't include text. These tests depend on all three.

/// Compact JSON text, in the syntax of `serde_json::json!`. Members keep their order.
///
/// A variable or expression is JSON text already; [`quoted!`](crate::quoted) makes a string. In an object, `..text`
/// adds the members in `text`, if it has any. Without the outer braces, the result is such a list of members.
///
/// ```
/// use pintle_testkit::{json_text, quoted};
///
/// let ports = "[80]";
/// let more = json_text!("name": quoted!("web-{}", 1), "weight": -1);
/// let text = json_text!({"ports": ports, ..more, "tls": [{}, null]});
/// assert_eq!(text, r#"{"ports":[80],"name":"web-1","weight":-1,"tls":[{},null]}"#);
/// ```
#[macro_export]
macro_rules! json_text {
    // Collects the text of each member or item. A nested object is no Rust expression, so single tokens come first.
    (@parts [$($parts:tt)*]) => { $crate::json::join(&[$($parts)*]) };
    (@parts [$($parts:tt)*] .. $members:expr $(, $($rest:tt)*)?) => {
        $crate::json_text!(@parts [$($parts)* format!("{}", $members),] $($($rest)*)?)
    };
    (@parts [$($parts:tt)*] $key:tt : $value:tt $(, $($rest:tt)*)?) => {
        $crate::json_text!(
            @parts [$($parts)* format!("{}:{}", $crate::json_text!($key), $crate::json_text!($value)),] $($($rest)*)?
        )
    };
    (@parts [$($parts:tt)*] $key:tt : $value:expr $(, $($rest:tt)*)?) => {
        $crate::json_text!(@parts [$($parts)*] $key : $value, $($($rest)*)?)
    };
    (@parts [$($parts:tt)*] $item:tt $(, $($rest:tt)*)?) => {
        $crate::json_text!(@parts [$($parts)* format!("{}", $crate::json_text!($item)),] $($($rest)*)?)
    };
    (@parts [$($parts:tt)*] $item:expr $(, $($rest:tt)*)?) => {
        $crate::json_text!(@parts [$($parts)*] $item, $($($rest)*)?)
    };

    ({ $($members:tt)* }) => { format!("{{{}}}", $crate::json_text!(@parts [] $($members)*)) };
    ([ $($items:tt)* ]) => { format!("[{}]", $crate::json_text!(@parts [] $($items)*)) };
    (.. $($rest:tt)*) => { $crate::json_text!(@parts [] .. $($rest)*) };
    ($key:tt : $($rest:tt)*) => { $crate::json_text!(@parts [] $key : $($rest)*) };
    (null) => { "null" };
    (($text:expr)) => { $text };
    ($literal:literal) => { stringify!($literal) };
    ($text:expr) => { $text };
}

/// Like `format!`, with the result in quotes. Nothing is escaped.
#[macro_export]
macro_rules! quoted {
    ($($arguments:tt)*) => { format!("\"{}\"", format_args!($($arguments)*)) };
}

/// The parts with one comma between them. They may be empty, and may have commas at their ends.
#[doc(hidden)]
pub fn join(parts: &[String]) -> String {
    let trimmed = parts.iter().map(|part| part.trim().trim_matches(','));
    trimmed.filter(|part| !part.is_empty()).collect::<Vec<_>>().join(",")
}
