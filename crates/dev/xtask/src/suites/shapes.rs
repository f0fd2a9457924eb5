//! The tests that run again with the storage of a production cluster: see `tests/harness/shape.rs`.

use crate::Outcome;
use crate::failure::Failure;

const LIST: &str = include_str!("../../../../../tests/shapes.txt");

/// The filter of nextest for the tests that run in a shape.
pub(crate) fn filter(shape: &str) -> String {
    filter_of(LIST, shape)
}

/// # Errors
/// If a line names none of the tests that have run. A renamed module would otherwise leave the shapes in silence.
pub(crate) fn check_lines(shape: &str, tests: &[&str]) -> Outcome {
    let named = lines_of(LIST, shape).filter(|line| !line.starts_with('!'));
    let unused = Vec::from_iter(named.filter(|line| !tests.iter().any(|test| test.contains(line))));
    if unused.is_empty() {
        return Ok(());
    }
    Err(Failure::Found(format!("these lines of tests/shapes.txt match no test: {}", unused.join(", "))))
}

fn lines_of<'a>(list: &'a str, shape: &'a str) -> impl Iterator<Item = &'a str> {
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.filter_map(move |line| match line.split_once(" @") {
        Some((test, only_in)) => (only_in == shape).then_some(test),
        None => Some(line),
    })
}

fn filter_of(list: &str, shape: &str) -> String {
    let (left_out, named): (Vec<&str>, Vec<&str>) =
        lines_of(list, shape).partition(|line| line.starts_with('!'));
    let left_out = left_out.join("|").replace('!', "");
    format!("package(pintle-tests) & test(/^({})/) - test(/^({left_out})/)", named.join("|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_without_a_test_is_an_error() {
        let mut tests = Vec::from_iter(lines_of(LIST, "etcd").filter(|line| !line.starts_with('!')));
        assert!(check_lines("etcd", &tests).is_ok());

        let renamed = tests.remove(0);
        assert!(check_lines("etcd", &tests).unwrap_err().to_string().contains(renamed));
    }

    #[test]
    fn exception_can_be_for_one_shape() {
        let list = "# A comment.\nlists::\n!lists::old @tenant\n\nundo::\n!undo::gap\n";

        assert!(filter_of(list, "etcd").ends_with("test(/^(lists::|undo::)/) - test(/^(undo::gap)/)"));
        assert!(filter_of(list, "tenant").ends_with(" - test(/^(lists::old|undo::gap)/)"));
    }
}
