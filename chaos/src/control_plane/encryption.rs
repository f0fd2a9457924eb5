//! `--encryption`: all resources are encrypted, and the key is rotated in the order of the manual. Each server has its
//! own file, so that the servers disagree for a while at each stage.

use super::api::{Api, Response};
use super::plane::ControlPlane;
use super::servers::ApiServer;
use super::steps::Step;
use crate::environment::tool;
use crate::failure::Failure;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pintle_storage::{KeyRange, KeyValue, RangeRequest, Storage};
use rand::Rng;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::sleep;

/// Name of the rotation in --only, and in the table of faults.
pub(super) const ROTATION: &str = "rotate-key";

const PROVIDERS: [&str; 3] = ["secretbox", "aesgcm", "aescbc"];
/// Pause before each request for the hash of the loaded file. Such a request reads a page of stored values.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);
/// Runs of `pintle encryption rewrite`. On a busy machine an election can interrupt one.
const REWRITE_ATTEMPTS: usize = 3;

/// An encryption key, by its number. Every second rotation changes the provider too.
#[derive(Clone, Copy, Debug)]
pub(super) struct Key(u64);

impl Key {
    pub(super) fn first(seed: u64) -> Key {
        Key(seed % (2 * PROVIDERS.len() as u64))
    }

    pub(super) fn next(self) -> Key {
        Key(self.0 + 1)
    }

    fn provider(self) -> &'static str {
        PROVIDERS[(self.0 / 2) as usize % PROVIDERS.len()]
    }

    fn name(self) -> String {
        format!("key{}", self.0)
    }

    /// Its entry in the list of providers.
    fn entry(self) -> Value {
        let secret = STANDARD.encode(self.0.to_le_bytes().repeat(4));

        json!({self.provider(): {"keys": [{"name": self.name(), "secret": secret}]}})
    }
}

/// Step of a rotation.
#[derive(Debug)]
pub(super) enum RotationStep {
    /// A server gets these keys. The first one encrypts.
    Load(usize, Vec<Key>),
    Rewrite,
    /// All values must be readable, and have this key.
    Check(Key),
}

/// The steps from the key `old` to the next one.
pub(super) fn plan(old: Key, servers: usize) -> impl Iterator<Item = Step> {
    let new = old.next();
    let load = |keys: Vec<Key>| (0..servers).map(move |index| RotationStep::Load(index, keys.clone()));

    let mut steps: Vec<RotationStep> = load(vec![old, new]).collect();
    steps.extend(load(vec![new, old]));
    steps.push(RotationStep::Rewrite);
    steps.extend(load(vec![new]));
    steps.push(RotationStep::Check(new));
    steps.into_iter().map(Step::Rotation)
}

/// Flags of a server.
pub(super) fn flags(server: &ApiServer) -> [String; 2] {
    [
        format!("--encryption-provider-config={}", file(server).display()),
        "--encryption-provider-config-automatic-reload".to_owned(),
    ]
}

/// Replaces the file of a server atomically.
pub(super) fn write_file(server: &ApiServer, keys: &[Key]) -> Result<(), Failure> {
    let providers: Vec<Value> = keys.iter().map(|key| key.entry()).collect();
    let configuration = json!({
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["*.*"], "providers": providers}],
    });

    let unfinished = file(server).with_extension("unfinished");
    std::fs::write(&unfinished, configuration.to_string())?;
    Ok(std::fs::rename(unfinished, file(server))?)
}

fn file(server: &ApiServer) -> PathBuf {
    server.kubeconfig.with_extension("encryption.json")
}

impl ControlPlane {
    /// Takes a step.
    pub(super) async fn rotate(&mut self, step: RotationStep) -> Result<(), Failure> {
        match step {
            RotationStep::Load(index, keys) => self.load_keys(index, &keys).await,
            RotationStep::Rewrite => self.rewrite(),
            RotationStep::Check(key) => self.check_keys(key).await,
        }
    }

    async fn load_keys(&mut self, index: usize, keys: &[Key]) -> Result<(), Failure> {
        write_file(&self.servers[index], keys)?;
        if self.nemesis.random.random_ratio(1, 3) {
            self.shut_down(|plane| plane.server_process(index)).await?;
            self.heal().await?;
            self.nemesis.note("restarted");
        } else {
            self.nemesis.note("reloaded");
        }

        let output = tool::run(&["sha256sum", &file(&self.servers[index]).to_string_lossy()])?;
        let hash = format!("sha256:{}", output.split(' ').next().unwrap_or_default());
        let status = async |api: &Api| {
            sleep(STATUS_INTERVAL).await;
            api.get("/debug/encryption").await
        };
        let is_loaded = |status: &Response| status.body["configHash"] == hash;

        self.poll(index, "load its encryption configuration", status, is_loaded).await.map(drop)
    }

    fn rewrite(&mut self) -> Result<(), Failure> {
        let index = self.nemesis.random.random_range(0..self.servers.len());

        for _ in 1..REWRITE_ATTEMPTS {
            if self.run_encryption_command(index, "rewrite").is_ok() {
                return Ok(());
            }
            self.nemesis.note("rewrite repeated");
        }
        self.run_encryption_command(index, "rewrite")
    }

    async fn check_keys(&mut self, key: Key) -> Result<(), Failure> {
        // It fails if a value can't be decrypted.
        self.run_encryption_command(0, "status")?;

        let config_maps = RangeRequest::new(KeyRange::prefix("/registry/configmaps/"));
        let stored = self.cluster.client()?.range(config_maps).await.map_err(Failure::Ended)?;
        let prefix = format!("k8s:enc:{}:v1:{}:", key.provider(), key.name());
        let has_key = |kv: &KeyValue| kv.bytes().is_ok_and(|value| value.starts_with(prefix.as_bytes()));

        match stored.kvs.iter().find(|kv| !has_key(kv)) {
            Some(kv) => {
                self.nemesis.add_violation(format!("the value of {:?} does not begin with {prefix}", kv.key))
            }
            None => self.nemesis.note("completed"),
        }
        Ok(())
    }

    fn run_encryption_command(&mut self, index: usize, command: &str) -> Result<(), Failure> {
        let binary = self.server_process(index).binary.to_string_lossy().into_owned();
        let kubeconfig = format!("--kubeconfig={}", self.servers[index].kubeconfig.display());

        tool::run(&[&binary, "encryption", command, &kubeconfig]).map(drop)
    }
}
