//! The files of a machine whose servers are services of systemd.

use super::{APISERVER_MEMORY_PERCENT, MEMBER_MEMORY_PERCENT, Plan};
use crate::setup::changes::{Readers, read};
use crate::setup::flags::Flags;
use crate::setup::install::machine::{APISERVER, CONSENT, DATA, STORAGE};
use crate::setup::layout::{APISERVER_ENV, OF_MACHINE, STORAGE_ENV};
use crate::setup::settings::packaged;
use pintle_command::failure::Failure;

impl Plan<'_> {
    pub(super) fn add_services(&mut self) -> Result<(), Failure> {
        for pair in OF_MACHINE {
            self.add_certificate(pair)?;
        }
        self.add_settings(STORAGE_ENV)?;

        let path = self.places.of(APISERVER_ENV);
        let text = match read(&path)? {
            Some(present) if present != self.former(APISERVER_ENV) => {
                let flags = Flags::of_environment_file(&present);
                let merged = self.merged(flags.clone(), &path)?;
                if merged == flags { present } else { merged.in_environment_file(&present) }
            }
            _ => self.bundle.files[APISERVER_ENV].clone(),
        };
        self.changes.set(path, &text, Readers::Everybody)?;

        self.add_unit(STORAGE, packaged!("pintle-storage.service"))?;
        self.add_unit(APISERVER, packaged!("pintle-apiserver.service"))?;
        if self.installed.is_some() {
            return Ok(());
        }

        // Afterwards, the absence of a limit is an operator's choice.
        for (unit, percent) in [(STORAGE, MEMBER_MEMORY_PERCENT), (APISERVER, APISERVER_MEMORY_PERCENT)] {
            let path = self.places.absolute(&format!("etc/systemd/system/{unit}.service.d/10-memory.conf"));
            self.changes.create(path, &format!("[Service]\nMemoryMax={percent}%\n"), Readers::Everybody)?;
        }
        // On a new machine, an empty data directory is really empty. Later it may be a volume that is not mounted.
        self.changes.set(self.places.absolute(DATA).join(CONSENT), "", Readers::ServiceUser)
    }
}
