//! Admission plugins for the images of pods.

mod always_pull;
mod policy_webhook;

pub(crate) use always_pull::AlwaysPullImages;
pub(crate) use policy_webhook::ImagePolicyWebhook;
