//! The change of members behind `pintle init --add` and `--remove`, and behind `pintle install` for kubeadm.

use super::cluster::{Cluster, WithoutQuorum};
use pintle_command::failure::Failure;
use pintle_command::terminal::{printable, spinner};
use pintle_storage::dial::TlsFiles;
use pintle_wire::etcdserverpb::{MemberAddRequest, MemberRemoveRequest};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(7);
/// A leader rejects changes until it has been in contact with the others for some seconds.
const RETRY_FOR: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// A change that can be repeated.
pub(crate) struct MemberChange {
    /// Client URLs of the members that stay.
    pub(crate) endpoints: Vec<String>,
    /// Their peer URLs.
    pub(crate) staying: Vec<String>,
    pub(crate) tls: TlsFiles,
    /// Peer URL of the member that leaves.
    pub(crate) removed: Option<String>,
    /// Peer URL of the new member. It counts for the quorum only when it has caught up.
    pub(crate) added: Option<String>,
}

impl MemberChange {
    /// A dry run only checks that the cluster has a quorum, and the expected members.
    pub(crate) async fn run(&self, is_dry_run: bool) -> Result<(), Failure> {
        let _spinner = spinner("asking the storage members");
        let cluster = Cluster::with_tls(&self.endpoints, self.tls.clone(), REQUEST_TIMEOUT)?;
        let members = cluster.connect_best().await?.member_list(WithoutQuorum::Fail).await?.members;

        // An outdated copy of the directory must not decide on the members.
        let is_changed = |url: &String| self.removed.iter().chain(&self.added).any(|changed| changed == url);
        let urls = members.iter().flat_map(|member| &member.peer_ur_ls);
        if BTreeSet::from_iter(urls.clone().filter(|url| !is_changed(url)))
            != BTreeSet::from_iter(&self.staying)
        {
            return Err(Failure::Usage(format!(
                "the running cluster has other members than this directory: {}\nhelp: use the newest directory, or correct \
                 this one with `pintle init --set-machines HOST...`",
                printable(&Vec::from_iter(urls.cloned()).join(", "))
            )));
        }
        if is_dry_run {
            return Ok(());
        }
        self.apply(&cluster).await
    }

    async fn apply(&self, cluster: &Cluster) -> Result<(), Failure> {
        let deadline = Instant::now() + RETRY_FOR;
        loop {
            match self.attempt(cluster).await {
                Err(_) if Instant::now() < deadline => sleep(RETRY_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    async fn attempt(&self, cluster: &Cluster) -> Result<(), Failure> {
        let mut connection = cluster.connect_best().await?;
        let members = connection.member_list(WithoutQuorum::Fail).await?.members;
        let find = |url: &String| members.iter().find(|member| member.peer_ur_ls.contains(url));

        // The removal is first, because a cluster with a dead member accepts no new one.
        if let Some(removed) = self.removed.as_ref().and_then(find) {
            let request = MemberRemoveRequest { id: removed.id };
            connection.call(async |member| member.cluster.member_remove(request).await).await?;
        }
        if let Some(url) = self.added.as_ref().filter(|url| find(url).is_none()) {
            let request = MemberAddRequest { peer_ur_ls: vec![url.clone()], is_learner: false };
            connection.call(async |member| member.cluster.member_add(request).await).await?;
        }
        Ok(())
    }
}

/// Removes the member with this peer URL. Returns whether there was one.
pub(crate) async fn remove_member_at(
    peer_url: &str,
    endpoints: &[String],
    tls: TlsFiles,
    is_dry_run: bool,
) -> Result<bool, Failure> {
    let _spinner = spinner("asking the storage members");
    let cluster = Cluster::with_tls(endpoints, tls.clone(), REQUEST_TIMEOUT)?;
    let members = cluster.connect_best().await?.member_list(WithoutQuorum::Fail).await?.members;

    let exists = members.iter().flat_map(|member| &member.peer_ur_ls).any(|url| url == peer_url);
    if exists && !is_dry_run {
        let removed = Some(peer_url.to_owned());
        MemberChange { endpoints: endpoints.to_vec(), staying: Vec::new(), tls, removed, added: None }
            .apply(&cluster)
            .await?;
    }
    Ok(exists)
}
