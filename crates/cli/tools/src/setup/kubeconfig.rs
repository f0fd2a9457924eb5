//! `pintle kubeconfig`: a short-lived kubeconfig for a person, so that the audit log and history have their name.

use super::changes::{Readers, lock, read, say};
use super::init::{Age, Directory, Issuing, read_cluster, validity_seconds};
use super::layout::{ADMIN_KUBECONFIG, CA};
use clap::Args;
use pintle_command::failure::Failure;
use pintle_command::pki::{CertificateAndKey, CertificateSpec, Renewal};
use pintle_command::{clock, kubeconfig};
use pintle_meta::time::Time;
use std::path::PathBuf;

/// After the help text.
pub const EXAMPLES: &str = "\
Examples:
  pintle kubeconfig alice
  pintle kubeconfig bob@example.com --group developers --validity 168h

The user has no rights until you bind a role to them, or to their group.
`pintle init --revoke alice` ends all kubeconfigs of a user.";

/// The longest common name (RFC 5280, appendix A.1).
const NAME_LENGTH_MAX: usize = 64;

/// Arguments of `pintle kubeconfig`.
#[derive(Debug, Args)]
pub struct KubeconfigArgs {
    /// Name of the person in role bindings, the audit log and history
    #[arg(value_parser = name)]
    user: String,
    /// Group of the person
    #[arg(long, value_parser = name)]
    group: Option<String>,
    /// How long the certificate lasts
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = validity_seconds)]
    validity: u32,
    /// File to write; USER.conf if not set
    #[arg(long, short, value_name = "FILE", value_parser = pintle_command::output_path::parse)]
    output: Option<PathBuf>,
    /// Directory of `pintle init`
    #[arg(long, value_name = "DIR", default_value = "cluster")]
    directory: PathBuf,
    /// Print what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
}

/// Writes the kubeconfig, and prints the next step.
///
/// # Errors
/// If the directory has no cluster, or the output would replace another file than a kubeconfig of this user.
pub fn run(args: &KubeconfigArgs) -> Result<(), Failure> {
    let KubeconfigArgs { user, group, .. } = args;
    let Some(cluster) = read_cluster(&args.directory)? else {
        let problem = format!("the directory `{}` has no cluster.json", args.directory.display());
        return Err(Failure::with_help(problem, "name that of your cluster with --directory"));
    };
    let _lock = lock(&args.directory)?;

    let now = clock::now();
    let issuing = Issuing { now, validity_seconds: args.validity, renewal: Renewal::All };
    let mut directory = Directory::open(&args.directory, Age::InUse, issuing)?;
    let CertificateAndKey { certificate, key } =
        directory.renewed(CA, &CertificateSpec::client(user, group.as_deref()), None)?;

    // The record is first, so that each kubeconfig that exists can be revoked by its name.
    let expiry = Time::from_unix(now.unix_timestamp() + i64::from(args.validity));
    directory.record(user, &certificate)?;

    let heading = format!("# Written by `pintle kubeconfig {user}`.\n");
    let output = args.output.clone().unwrap_or_else(|| format!("{user}.conf").into());
    if read(&output)?.is_some_and(|text| !text.starts_with(&heading)) {
        let problem =
            format!("{} exists, and is no kubeconfig of {user} from this command", output.display());
        return Err(Failure::with_help(problem, "delete it, or name another --output"));
    }
    let servers = [("pintle".to_owned(), cluster.server())];
    let authority = directory.files[&CA.certificate()].as_bytes();
    let text =
        kubeconfig::text(&servers, authority, &format!("{user:?}"), certificate.as_bytes(), key.as_bytes());
    let path = std::path::absolute(&output).map_err(|error| Failure::file(&output, &error, "name a file"))?;
    directory.changes.set(path, &format!("{heading}{text}"), Readers::Owner)?;

    if args.dry_run {
        return directory.changes.report(true);
    }
    directory.changes.apply(0o700, None)?;

    let subject = group.as_ref().map_or_else(|| format!("--user={user}"), |group| format!("--group={group}"));
    say(format!(
        "Wrote {}, which is valid until {expiry}. Unless a role is bound to {user} already, bind one, for example:\n  \
         kubectl --kubeconfig {} create clusterrolebinding {}-view --clusterrole=view {subject}",
        output.display(),
        directory.path(ADMIN_KUBECONFIG).display(),
        group.as_ref().unwrap_or(user),
    ))
}

/// Names that begin with `system:` are those of components, and RBAC can't limit `system:masters`.
fn name(text: &str) -> Result<String, &'static str> {
    if text.starts_with("system:") {
        return Err(
            "names that begin with `system:` are not for people; bind the role cluster-admin instead",
        );
    }

    let is_allowed = |letter: char| letter.is_alphanumeric() || "-._@:+".contains(letter);
    if !text.starts_with(char::is_alphanumeric)
        || !text.chars().all(is_allowed)
        || text.len() > NAME_LENGTH_MAX
    {
        return Err("expected at most 64 letters, digits and `-._@:+`, such as alice@example.com");
    }
    Ok(text.to_owned())
}
