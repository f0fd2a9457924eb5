//! The first write to a new cluster of kubeadm, which begins with one member.
//!
//! An API server does not use an empty member while most of its endpoints are missing, because that is also what a member
//! shows after the loss of its disk. Only `pintle install` knows that this cluster is new, and kubeadm starts the member
//! after it has ended. So it leaves a unit that writes once. The unit is not enabled, so the consent does not outlive a reboot.

use super::machine::{PROGRAM, systemctl};
use super::places::Places;
use crate::setup::bundle::Bundle;
use crate::setup::changes::{Changes, Readers};
use crate::setup::host::CLIENT_PORT;
use crate::setup::layout::STORAGE_CLIENT;
use pintle_command::failure::Failure;
use std::path::Path;

const UNIT: &str = "pintle-first-write.service";

/// Starts the unit, which tries until the member of this machine runs, and then deletes itself.
pub(super) fn start(bundle: &Bundle) -> Result<(), Failure> {
    let path = Path::new("/etc/systemd/system").join(UNIT);
    let [ca, certificate, key] =
        [STORAGE_CLIENT.issuer().certificate(), STORAGE_CLIENT.certificate(), STORAGE_CLIENT.key()]
            .map(|name| Places::own(Path::new("/"), &name).display().to_string());
    let ctl = format!(
        "{PROGRAM} ctl --endpoints={} --cacert={ca} --cert={certificate} --key={key}",
        bundle.host.url(CLIENT_PORT)
    );
    let text = format!(
        "[Unit]\n\
         Description=First write to a new Pintle cluster, after `kubeadm init` has started its member\n\
         StartLimitIntervalSec=0\n\
         \n\
         [Service]\n\
         Type=oneshot\n\
         ExecStart={ctl} put pintle/first-write done\n\
         ExecStart={ctl} del pintle/first-write\n\
         ExecStart=rm {}\n\
         Restart=on-failure\n\
         RestartSec=2\n",
        path.display()
    );

    let mut changes = Changes::default();
    changes.set(path, &text, Readers::Everybody)?;
    changes.apply(0o755, None)?;
    systemctl(&["daemon-reload"])?;
    systemctl(&["start", "--no-block", UNIT])
}
