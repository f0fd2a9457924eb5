//! A varied mix of objects, encoded as an API server stores them. Replicas of a single Pod would flatter compression,
//! so each application has its own names, images and variables, and each object its own IDs. The mix is the same in
//! each run.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "manifests are written with `json!`")]

mod manifests;

use crate::failure::Failure;
use bytes::Bytes;
use manifests::{Application, Generator};
use pintle_catalog::catalog;
use pintle_meta::{KubernetesVersion, Value};
use pintle_schema::managed_fields::{self, FieldSet};
use pintle_schema::object_meta::set_meta;
use pintle_schema::{Resource, decode, form, yaml};
use rand::seq::SliceRandom;
use rand::{Rng, RngCore};
use std::fmt::Debug;

/// An application has 1, 2, 4, 8 or 16 Pods.
const REPLICA_DOUBLINGS_MAX: u32 = 4;
/// Pods per Node.
const PODS_PER_NODE: usize = 30;

/// A key with its value.
#[derive(Clone, Debug)]
pub(crate) struct Object {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
}

impl Object {
    /// Size of key and value in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        (self.key.len() + self.value.len()) as u64
    }

    /// The same key with as many random bytes, as if it were encrypted.
    pub(crate) fn encrypted(&self) -> Object {
        let mut value = vec![0; self.value.len()];
        rand::rng().fill_bytes(&mut value);
        Object { key: self.key.clone(), value: value.into() }
    }
}

/// Objects of about `bytes` in total, in random order: Pods, Events, Deployments, ConfigMaps, Secrets, custom objects
/// and Nodes.
///
/// # Errors
/// If a manifest does not fit its kind.
pub(crate) fn mix(bytes: u64) -> Result<Vec<Object>, Failure> {
    let mut generator = Generator::new();
    let mut objects = Vec::new();
    let mut total = 0;
    let mut pods = 0;

    while total < bytes {
        let first = objects.len();
        let application = generator.application();
        objects.extend(of_application(&mut generator, &application)?);

        for _ in 0..1 << generator.random.random_range(0..=REPLICA_DOUBLINGS_MAX) {
            objects.push(stored(generator.pod(&application), &mut generator)?);
            objects.push(stored(generator.event(&application), &mut generator)?);

            pods += 1;
            if pods % PODS_PER_NODE == 0 {
                objects.push(stored(generator.node(), &mut generator)?);
            }
        }
        total += objects[first..].iter().map(Object::bytes).sum::<u64>();
    }

    objects.shuffle(&mut generator.random);
    Ok(objects)
}

/// Leases of Nodes.
///
/// # Errors
/// If a manifest does not fit its kind.
pub(crate) fn leases(count: u64) -> Result<Vec<Object>, Failure> {
    let mut generator = Generator::new();
    (0..count).map(|_| stored(generator.lease(), &mut generator)).collect()
}

fn of_application(generator: &mut Generator, application: &Application) -> Result<Vec<Object>, Failure> {
    let manifests =
        [generator.deployment(application), generator.config_map(application), generator.secret(application)];
    let mut objects = Vec::new();
    for manifest in manifests {
        objects.push(stored(manifest, generator)?);
    }

    // Custom objects are stored as JSON.
    let key = format!("/registry/example.com/routes/{}/{}", application.namespace, application.name);
    objects.push(Object { key: key.into(), value: generator.route(application).to_string().into() });
    Ok(objects)
}

/// Encodes a built-in object with its defaults and managed fields.
fn stored(manifest: serde_json::Value, generator: &mut Generator) -> Result<Object, Failure> {
    let kind = manifest["kind"].as_str().unwrap_or_default();
    let invalid = |error: &dyn Debug| Failure::Server(format!("can't encode a {kind}: {error:?}"));
    let is_kind =
        |resource: &&std::sync::Arc<Resource>| resource.names.kind == kind && resource.storage.is_some();
    let resource = catalog().resources().iter().find(is_kind).ok_or_else(|| invalid(&"it is unknown"))?;
    let storage = resource.storage.as_ref().ok_or_else(|| invalid(&"it is not stored"))?;
    let version = &resource.versions[0];
    let schema = &version.schema;

    let config: Value = yaml::parse(manifest.to_string().as_bytes()).map_err(|error| invalid(&error))?.value;
    let now = generator.time();
    let write = managed_fields::Write {
        versions: &**resource,
        schema,
        api_version: config.text_at(&["apiVersion"]),
        manager: "kube-controller-manager",
        subresource: "",
        ignored: &FieldSet::default(),
        now: &now,
        kubernetes: KubernetesVersion::DEFAULT,
    };

    let applied = managed_fields::apply(&write, &decode::zero(schema), &config, false);
    let applied = applied.map_err(|error| invalid(&error))?.ok_or_else(|| invalid(&"it is empty"))?;
    let document = applied.document.ok_or_else(|| invalid(&"it is empty"))?;

    let mut object = decode::unstructured(document, schema).map_err(|error| invalid(&error))?.value;
    form::default(resource, version, &mut object);
    applied.managers.write_to(schema, &mut object);
    set_meta(schema, &mut object, "uid", generator.uid().as_str());
    set_meta(schema, &mut object, "creationTimestamp", now.as_str());

    let namespace = config.text_at(&["metadata", "namespace"]);
    let key =
        format!("/registry/{}/{namespace}/{}", resource.names.plural, config.text_at(&["metadata", "name"]));

    let object = form::to_stored(resource, storage, version, object);
    let value =
        form::stored_bytes(storage, &object, form::StoredAs::Protobuf).map_err(|error| invalid(&error))?;
    Ok(Object { key: key.into(), value })
}
