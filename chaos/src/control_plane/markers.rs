//! ConfigMaps whose state the test knows exactly. They show what a restore or an upgrade has kept.

use super::api::{CONFIG_MAPS, Response, config_map};
use super::plane::ControlPlane;
use crate::failure::Failure;
use pintle_guarantees::name_of;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const LABEL: &str = "marker";

/// The markers of one series, as the responses to their last writes had them.
#[derive(Clone, Debug)]
pub(super) struct Markers {
    series: String,
    versions: BTreeMap<String, Version>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Version {
    uid: Value,
    resource_version: Value,
    data: Value,
}

impl Version {
    fn of(object: &Value) -> Version {
        Version {
            uid: object["metadata"]["uid"].clone(),
            resource_version: object["metadata"]["resourceVersion"].clone(),
            data: object["data"].clone(),
        }
    }
}

impl Markers {
    /// An empty series, whose name must be new.
    pub(super) fn new(series: String) -> Markers {
        Markers { series, versions: BTreeMap::new() }
    }

    /// Creates or changes a marker.
    pub(super) async fn set(
        &mut self,
        plane: &mut ControlPlane,
        key: &str,
        value: &str,
    ) -> Result<(), Failure> {
        let name = format!("{}-{key}", self.series);
        let mut marker = config_map(&name, value);
        marker["metadata"]["labels"] = json!({LABEL: self.series});

        let written = plane
            .until_success(0, "accept a write", async |api| api.apply(CONFIG_MAPS, &marker).await)
            .await?;
        self.versions.insert(name, Version::of(&written.body));
        Ok(())
    }

    pub(super) async fn remove(&mut self, plane: &mut ControlPlane, key: &str) -> Result<(), Failure> {
        let name = format!("{}-{key}", self.series);
        let target = format!("{CONFIG_MAPS}/{name}");

        plane.delete("delete an object", &target).await?;
        self.versions.remove(&name);
        Ok(())
    }

    /// Checks that each server serves exactly these markers: in its first consistent list, and soon from its cache.
    pub(super) async fn expect_everywhere(&self, plane: &mut ControlPlane) -> Result<(), Failure> {
        let consistent = format!("{CONFIG_MAPS}?labelSelector={LABEL}%3D{}", self.series);
        let cached = format!("{consistent}&resourceVersion=0");

        for index in 0..plane.servers.len() {
            let list =
                plane.until_success(index, "serve a list", async |api| api.get(&consistent).await).await?;
            let listed = versions(&list);
            if listed != self.versions {
                let name = &plane.servers[index].name;
                let violation = format!("{name} listed {listed:?}, but storage has {:?}", self.versions);
                plane.nemesis.add_violation(violation);
                return Ok(());
            }

            let is_current = |list: &Response| list.is_success() && versions(list) == self.versions;
            plane.poll(index, "update its cache", async |api| api.get(&cached).await, is_current).await?;
        }
        Ok(())
    }
}

fn versions(list: &Response) -> BTreeMap<String, Version> {
    let items = list.body["items"].as_array().into_iter().flatten();

    items.map(|item| (name_of(item).to_owned(), Version::of(item))).collect()
}
