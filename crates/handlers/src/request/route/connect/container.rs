//! Container selection for log, exec and attach.

use pintle_meta::{Object, Status, Value};

/// Returns the container named `wanted`, or the only container if that is empty.
///
/// # Errors
/// 400 when the pod has no container of that name, or has several and none is named.
pub(super) fn choose_container<'a>(pod: &'a Value, wanted: &'a str) -> Result<&'a str, Status> {
    let names = |list: &'static str| {
        pod.items_at(&["spec", list]).iter().map(|container| container.text_at(&["name"]))
    };
    let all = || ["initContainers", "containers", "ephemeralContainers"].into_iter().flat_map(names);
    let pod_name = pod.name();

    if !wanted.is_empty() {
        let invalid = || Status::bad_request(format!("container {wanted} is not valid for pod {pod_name}"));
        return all().find(|name| *name == wanted).ok_or_else(invalid);
    }

    let mut regular = names("containers");
    match (regular.next(), regular.next()) {
        (Some(only), None) => Ok(only),
        (None, _) => {
            Err(Status::bad_request(format!("a container name must be specified for pod {pod_name}")))
        }
        _ => {
            let choice = all().collect::<Vec<_>>().join(" ");
            Err(Status::bad_request(format!(
                "a container name must be specified for pod {pod_name}, choose one of: [{choice}]"
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pintle_meta::value::parse;

    #[test]
    fn container_name_is_required_if_the_pod_has_several() {
        let one = parse(br#"{"metadata":{"name":"p"},"spec":{"initContainers":[{"name":"i"}],"containers":[{"name":"a"}]}}"#);
        let two = parse(br#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"a"},{"name":"b"}],"ephemeralContainers":[{"name":"e"}]}}"#);
        let one = one.unwrap();
        let two = two.unwrap();

        assert_eq!(
            (choose_container(&one, ""), choose_container(&one, "i"), choose_container(&two, "e")),
            (Ok("a"), Ok("i"), Ok("e"))
        );
        assert_eq!(choose_container(&one, "b").unwrap_err().message, "container b is not valid for pod p");
        let want = "a container name must be specified for pod p, choose one of: [a b e]";
        assert_eq!(choose_container(&two, "").unwrap_err().message, want);
    }
}
