//! Common commands of the real kubectl.
//!
//! Every command must exit with status 0, print the expected output, and no warning.

mod access;
mod applying;
mod changing;
mod deleting;
mod generating;
mod looking;
mod making;
mod watching;

use pintle_tests::kubectl_here;

/// Manifest of a Namespace, a Deployment, a Service, a ConfigMap and a Secret.
const SHOP: &str = include_str!("shop.yaml");

/// Runs a command line, which is split at white space: `run!(kubectl, "get {}", name)`.
macro_rules! run {
    ($kubectl:expr, $($line:tt)+) => {
        $kubectl.run(&format!($($line)+)).await
    };
}
use run;

/// Like `kubectl_here!`, with the objects of `SHOP` created.
macro_rules! shop {
    ($kubectl:ident, $server:ident) => {
        $crate::kubectl::kubectl_here!($kubectl, $server);
        $kubectl.run_with("create -f -", $crate::kubectl::SHOP).await.assert_success();
    };
}
use shop;
