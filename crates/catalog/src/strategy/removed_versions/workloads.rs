//! Workloads of extensions/v1beta1 and apps/v1beta1. Those of apps/v1beta2 are like those of apps/v1.

use crate::cells::{count_at, is_set};
use crate::fields::put;
use crate::strategy::apps::{GENERATION, ROLLBACK};
use pintle_meta::Value;

/// Without a selector or labels of its own, a workload gets the labels of its pod template.
pub(super) fn default_from_template_labels(object: &mut Value) {
    let Some(labels) = object.at(&["spec", "template", "metadata", "labels"]).cloned() else { return };
    if !is_set(object, &["spec", "selector"]) {
        put(object, &["spec", "selector", "matchLabels"], labels.clone());
    }
    if !is_set(object, &["metadata", "labels"]) {
        put(object, &["metadata", "labels"], labels);
    }
}

/// Upstream: v1beta1.SetDefaults_DaemonSet, v1.Convert_apps_DaemonSet_To_v1_DaemonSet
pub(super) fn convert_daemon_set(object: &mut Value) {
    default_from_template_labels(object);

    let generation = count_at(object, &["spec", "templateGeneration"]);
    object.take_at(&["spec", "templateGeneration"]);
    put(object, &GENERATION, generation.to_string());
}

/// Upstream: v1beta1.SetDefaults_Deployment, v1.Convert_apps_Deployment_To_v1_Deployment
pub(super) fn convert_deployment(object: &mut Value) {
    default_from_template_labels(object);

    let annotation = ["metadata", "annotations", ROLLBACK];
    object.take_at(&annotation);
    if let Some(rollback) = object.take_at(&["spec", "rollbackTo"]) {
        put(object, &annotation, count_at(&rollback, &["revision"]).to_string());
    }
}

/// In the group extensions, a rolling update replaces one pod at a time by default, not a quarter of them.
pub(super) fn convert_extensions_deployment(object: &mut Value) {
    convert_deployment(object);

    let is_rolling = object.text_at(&["spec", "strategy", "type"]) == "RollingUpdate";
    if !is_rolling && !is_set(object, &["spec", "strategy", "rollingUpdate"]) {
        return;
    }

    for limit in ["maxUnavailable", "maxSurge"] {
        let path = ["spec", "strategy", "rollingUpdate", limit];
        if !is_set(object, &path) {
            put(object, &path, 1);
        }
    }
}
