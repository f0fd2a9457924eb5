//! Flags of encryption at rest. The server reads the file.

use super::OptionErrors;
use crate::flags::FlagValues;
use pintle_config::EncryptionConfig;

pub(super) fn read(flags: &FlagValues, errors: &mut OptionErrors) -> EncryptionConfig {
    let file = flags.path("encryption-provider-config");
    let automatic_reload = flags.bool("encryption-provider-config-automatic-reload");

    if automatic_reload && file.is_none() {
        errors.add("--encryption-provider-config-automatic-reload needs --encryption-provider-config");
    }
    EncryptionConfig { file, automatic_reload }
}
