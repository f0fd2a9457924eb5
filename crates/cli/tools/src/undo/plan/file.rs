//! A plan in a file. It has everything that history has yielded, so it outlives the history.
//!
//! Its steps are planned again when it is applied, because an interrupted run may have done some of them. Each write must
//! then be one that the saved plan had.

use super::Preconditions;
use crate::undo::step::Step;
use crate::undo::{Choices, Target, Work};
use http::StatusCode;
use pintle_command::failure::{Failure, failed};
use pintle_meta::Object;
use pintle_reports::history::NamespaceIdentity;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

/// Format 1 is that of release 0.4. Its steps don't have the UIDs of their namespaces. Format 2, of release 0.5, lacks the
/// claims that its workloads had.
const FORMAT: u32 = 3;
const SYSTEM_NAMESPACE: &str = "/api/v1/namespaces/kube-system";
/// A plan has the values of Secrets.
const ONLY_OWNER: u32 = 0o600;

#[derive(Serialize, Deserialize)]
pub(in crate::undo) struct PlanFile {
    format: u32,
    cluster: Cluster,
    pub(in crate::undo) choices: Choices,
    pub(in crate::undo) work: Work,
    pub(in crate::undo) preconditions: Preconditions,
}

#[derive(Serialize, Deserialize)]
struct Cluster {
    url: String,
    /// The UID of `kube-system`, if the user may read it.
    uid: Option<String>,
}

impl PlanFile {
    /// `planned` is what the planner has made of the steps of `work`. An existing file is never overwritten.
    pub(in crate::undo) async fn save(
        path: &Path,
        target: Target<'_>,
        work: Work,
        planned: &[Step],
    ) -> Result<(), Failure> {
        let file = PlanFile {
            format: FORMAT,
            cluster: Cluster::of(target).await?,
            choices: target.args.choices.clone(),
            work,
            preconditions: Preconditions::of(target, planned).await?,
        };
        let json = serde_json::to_vec(&file).map_err(failed)?;

        let created = OpenOptions::new().write(true).create_new(true).mode(ONLY_OWNER).open(path);
        let written = created.and_then(|mut file| file.write_all(&json).and_then(|()| file.sync_all()));
        written.map_err(|error| {
            Failure::with_help(format!("{}: {error}", path.display()), "name a new file with --save-plan")
        })
    }

    /// Fails for the plan of another cluster.
    pub(in crate::undo) async fn load(path: &Path, target: Target<'_>) -> Result<PlanFile, Failure> {
        let help = "name a file that --save-plan has written";
        let json = pintle_input::file::read(path)
            .map_err(|error| Failure::with_help(format!("{}: {error}", path.display()), help))?;
        // The error may quote the value of a Secret.
        let file =
            serde_json::from_str::<PlanFile>(&json).ok().filter(|file| (1..=FORMAT).contains(&file.format));
        let mut file = file.ok_or_else(|| {
            Failure::with_help(format!("{} is no plan that this release can read", path.display()), help)
        })?;

        if !file.cluster.is(&Cluster::of(target).await?) {
            let problem = format!("the plan is for another cluster, which was at {:?}", file.cluster.url);
            return Err(Failure::with_help(problem, "choose that cluster with --context or --kubeconfig"));
        }
        if file.format == 1 {
            file.add_namespaces();
        }
        file.work.claims.is_incomplete |= file.format < 3;
        Ok(file)
    }

    /// The objects of a namespace that the plan brings back were in that one.
    fn add_namespaces(&mut self) {
        let removed = self.work.steps.iter().filter(|step| step.former.is("Namespace") && step.is_restored());
        let uids: HashMap<String, String> =
            removed.map(|step| (step.former.place().to_owned(), step.uid().to_owned())).collect();
        for step in &mut self.work.steps {
            let uid = uids.get(step.former.object.namespace()).cloned();
            step.former.namespace = uid.map(|uid| NamespaceIdentity { uid, is_current: false });
        }
    }
}

impl Cluster {
    async fn of(target: Target<'_>) -> Result<Cluster, Failure> {
        let system = match target.get(SYSTEM_NAMESPACE).await {
            Err(error) if error.has_code(StatusCode::FORBIDDEN) => None,
            other => other.map_err(failed)?,
        };
        Ok(Cluster { url: target.api.url().to_owned(), uid: system.map(|system| system.uid().to_owned()) })
    }

    fn is(&self, other: &Cluster) -> bool {
        match (&self.uid, &other.uid) {
            (Some(uid), Some(other)) => uid == other,
            _ => self.url == other.url,
        }
    }
}
