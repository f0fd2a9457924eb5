//! Windows HostProcess containers: all containers of a pod, or none.

use crate::validation::pod::PodOptions;
use crate::validation::pod::steps::visit_containers;
use pintle_meta::Value;
use pintle_schema::validation::{ErrorList, FieldValue};

const HOST_PROCESS: &str = "securityContext.windowsOptions.hostProcess";

/// `hostProcess` of a pod and its containers.
///
/// Upstream: core.validateWindowsHostProcessPod
pub(in crate::validation::pod) fn validate_windows_host_process_pod(
    spec: &FieldValue<'_>,
    options: &PodOptions<'_>,
    errors: &mut ErrorList,
) {
    let pod_host_process = spec.get(HOST_PROCESS);
    let mut container_count = 0;
    let mut host_process_count = 0;

    visit_containers(spec, |container| {
        let container_host_process = container.get(HOST_PROCESS);
        container_count += 1;
        if container_host_process.is_set()
            && pod_host_process.is_set()
            && container_host_process.flag() != pod_host_process.flag()
        {
            let detail = format!(
                "pod hostProcess value must be identical if both are specified, was {}",
                pod_host_process.flag()
            );
            errors.push(container_host_process.invalid(detail));
        }

        let effective =
            if container_host_process.is_set() { &container_host_process } else { &pod_host_process };
        host_process_count += usize::from(effective.flag());
    });

    if host_process_count == 0 {
        return;
    }

    if host_process_count != container_count {
        let detail =
            "If pod contains any hostProcess containers then all containers must be HostProcess containers";
        errors.push(spec.with_value(&"".into()).invalid(detail));
    }

    let host_network = spec.get("hostNetwork");
    if !host_network.flag() {
        let detail = "hostNetwork must be true if pod contains any hostProcess containers";
        errors.push(host_network.with_value(&Value::Bool(false)).invalid(detail));
    }

    if !options.allows_privileged {
        errors.push(spec.forbidden("hostProcess containers are disallowed by cluster policy"));
    }
}
