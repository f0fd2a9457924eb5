terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

provider "kubernetes" {
  config_path = ".pintle/kubeconfig"
}

variable "replicas" {
  type = number
}

resource "kubernetes_namespace_v1" "shop" {
  metadata {
    name = "shop"
  }
}

locals {
  namespace = kubernetes_namespace_v1.shop.metadata[0].name
}

# The provider changes typed resources with JSON patches, and compares the defaults of the server with its own.
resource "kubernetes_deployment_v1" "web" {
  # No kubelet runs the Pods.
  wait_for_rollout = false

  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    replicas = var.replicas
    selector {
      match_labels = { app = "web" }
    }
    template {
      metadata {
        labels = { app = "web" }
      }
      spec {
        container {
          name  = "web"
          image = "web:1"
          resources {
            requests = { cpu = "0.5", memory = "64Mi" }
          }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    selector = { app = "web" }
    port {
      port = 80
    }
  }
}

resource "kubernetes_secret_v1" "password" {
  metadata {
    name      = "password"
    namespace = local.namespace
  }
  data = { password = "for-${var.replicas}-replicas" }
}

# A manifest takes its types from the OpenAPI documents of the server, and is written with server-side apply.
resource "kubernetes_manifest" "settings" {
  manifest = {
    apiVersion = "v1"
    kind       = "ConfigMap"
    metadata   = { name = "settings", namespace = "default" }
    data       = { replicas = tostring(var.replicas) }
  }
}
