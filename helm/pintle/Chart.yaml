apiVersion: v2
name: pintle
description: Kubernetes API servers with replicated storage
type: application
# Both are the version of the program. `cargo xtask version` sets them.
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
