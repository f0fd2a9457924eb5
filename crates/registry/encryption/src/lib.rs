//! Encryption at rest: a layer between the API server and its storage, with kube-apiserver's formats. All
//! above it, the watch cache included, has plain values. Storage never gets one of an encrypted resource.
//!
//! ```text
//! configuration  the file of --encryption-provider-config
//! keyring        the providers of each resource, as one version of the file lists them
//! transformer    encrypts and decrypts the values of one resource > provider > cipher, kms/
//! storage        the layer; a value that can't be decrypted only fails those who read it
//! reload         replaces the keyring, unless a stored value needs a key that it lacks
//! inventory      counts stored values by key, and rewrites stale ones
//! unreadable     tells damaged values from missing keys and from outages of a KMS plugin
//! ```
//!
//! The crate decodes no objects, and knows nothing of requests. No key is in an error, a log or a metric.
//!
//! `pintle encryption` goes through an API server, so it needs no keys, and can't write with a key that no server has.
//! The watch cache does not remember whether a value is stale, because that changes with the keys. Ciphers and seeds are
//! zeroed on drop, but the parsed configuration and the buffers of gRPC are only freed.

mod cipher;
mod configuration;
mod encryption;
mod error;
mod inventory;
mod key_name;
mod keyring;
mod kms;
mod measure;
mod provider;
mod reload;
mod scan;
mod storage;
#[cfg(test)]
mod tests;
mod transformer;
mod unreadable;

pub use configuration::{ConfigError, ConfigFile};
pub use encryption::Encryption;
pub use error::DecryptError;
pub use inventory::{Count, Inventory, InventoryError, InventoryPage, ScanAction, ValueState};
pub use key_name::KeyName;
pub use keyring::resource_of;
pub use measure::is_recent_key_id;
pub use reload::ReloadError;
pub use transformer::Decrypted;
pub use unreadable::MissingKey;
