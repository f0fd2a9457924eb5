//! Flags of encryption at rest. The server reads the file.

use crate::flags::FlagValues;
use pintle_config::EncryptionConfig;

pub(super) fn read(flags: &FlagValues, warnings: &mut Vec<String>) -> EncryptionConfig {
    let file = flags.path("encryption-provider-config");
    let mut automatic_reload = flags.bool("encryption-provider-config-automatic-reload");

    // kube-apiserver rejects this, but earlier releases started with it.
    if automatic_reload && file.is_none() {
        let warning = "--encryption-provider-config-automatic-reload has no effect without --encryption-provider-config";
        warnings.push(warning.to_owned());
        automatic_reload = false;
    }
    EncryptionConfig { file, automatic_reload }
}
