//! Windows HostProcess containers: all containers of a pod, or none.

use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::each_container;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

const MEMBER: &str = "securityContext.windowsOptions.hostProcess";

/// `hostProcess` of a pod and its containers.
///
/// Upstream: core.validateWindowsHostProcessPod
pub(in crate::validation::pod) fn host_process(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let of_pod = spec.get(MEMBER);
    let mut all = 0;
    let mut on_host = 0;
    each_container(spec, |container| {
        let own = container.get(MEMBER);
        all += 1;
        if own.is_set() && of_pod.is_set() && own.flag() != of_pod.flag() {
            let detail = format!(
                "pod hostProcess value must be identical if both are specified, was {}",
                of_pod.flag()
            );
            errors.push(own.invalid(detail));
        }
        let which = if own.is_set() { &own } else { &of_pod };
        on_host += usize::from(which.flag());
    });
    if on_host == 0 {
        return;
    }
    if on_host != all {
        let detail =
            "If pod contains any hostProcess containers then all containers must be HostProcess containers";
        errors.push(spec.with_value(&"".into()).invalid(detail));
    }
    let network = spec.get("hostNetwork");
    if !network.flag() {
        let detail = "hostNetwork must be true if pod contains any hostProcess containers";
        errors.push(network.with_value(&Value::Bool(false)).invalid(detail));
    }
    if !options.allows_privileged {
        errors.push(spec.forbidden("hostProcess containers are disallowed by cluster policy"));
    }
}
