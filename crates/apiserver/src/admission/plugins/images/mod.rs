//! Admission plugins for the images of pods.

mod always_pull;
mod policy_webhook;

pub(in crate::admission) use always_pull::AlwaysPullImages;
pub(in crate::admission) use policy_webhook::ImagePolicyWebhook;
