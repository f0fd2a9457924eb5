//! The tests that run again with the storage of a production cluster: see `tests/harness/shape.rs`.

const LIST: &str = include_str!("../../../../../tests/shapes.txt");

/// The filter of nextest for the tests that run in a shape.
pub(crate) fn filter(shape: &str) -> String {
    filter_of(LIST, shape)
}

fn filter_of(list: &str, shape: &str) -> String {
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines = lines.filter_map(|line| match line.split_once(" @") {
        Some((test, only_in)) => (only_in == shape).then_some(test),
        None => Some(line),
    });

    let (left_out, named): (Vec<&str>, Vec<&str>) = lines.partition(|line| line.starts_with('!'));
    let left_out = left_out.join("|").replace('!', "");
    format!("package(pintle-tests) & test(/^({})/) - test(/^({left_out})/)", named.join("|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exception_can_be_for_one_shape() {
        let list = "# A comment.\nlists::\n!lists::old @tenant\n\nundo::\n!undo::gap\n";

        assert!(filter_of(list, "etcd").ends_with("test(/^(lists::|undo::)/) - test(/^(undo::gap)/)"));
        assert!(filter_of(list, "tenant").ends_with(" - test(/^(lists::old|undo::gap)/)"));
    }
}
