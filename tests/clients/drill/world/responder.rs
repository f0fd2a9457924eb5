//! The person who undoes the incident: reads a plan, applies it, and then does everything that the output advises.

use super::cluster::{KUBECONFIG_FLAGS, SNAPSHOT, World};
use super::goal::{Goal, Goals};
use super::invocation::{CONSENTS, DELETE_CREATED, INTO_RECREATED, Invocation, Names, OVERWRITE, Source};
use super::journal::{Key, text};
use super::judge::{Judge, Report};
use super::release::{SHOP, records};
use super::script::{Incident, QUIET, Theme, reconcile};
use crate::drill::Verdict;
use pintle_testkit::random::Rng;
use pintle_tests::program::ProgramOutput;
use regex::Regex;
use serde_json::Value as Json;
use std::collections::{BTreeSet, VecDeque};
use std::sync::LazyLock;
use std::time::Duration;

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/drill/chart");
/// Advice that leads to more different commands than this goes in circles.
const COMMANDS_MAX: usize = 60;
/// History labels a change with a time that is up to a second early. A moment keeps this distance from all changes.
const MARGIN: Duration = Duration::from_millis(1500);
/// Part of each usage error of `pintle`.
const USAGE_ERROR: &str = "try '--help'";

static MOMENT_FLAGS: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"--(since|at)[ =]\S*\w( --until[ =]revision=\d+)?").unwrap());

pub(super) struct Responder<'a> {
    world: &'a mut World,
    incident: &'a Incident<'a>,
    names: Names,
    /// Whether the user's own command has named the moment before the incident.
    has_moment: bool,
    /// Advised commands that are still to be run, and all that were ever queued.
    queue: VecDeque<String>,
    seen: BTreeSet<String>,
}

impl<'a> Responder<'a> {
    pub(super) fn new(world: &'a mut World, incident: &'a Incident<'a>) -> Responder<'a> {
        let mut names = Names::default();
        names.moments.insert(SNAPSHOT.to_owned(), incident.revision);
        Responder { world, incident, names, has_moment: true, queue: VecDeque::new(), seen: BTreeSet::new() }
    }

    pub(super) async fn respond(&mut self, rng: &mut Rng) -> Result<Verdict, String> {
        let is_success = match self.incident.setting.theme {
            Theme::ListOfChanges => {
                let line = self.read_history(rng).await?;
                self.undo(&line).await?
            }
            _ => self.undo_own_command(rng).await?,
        };

        while let Some(line) = self.queue.pop_front() {
            if self.seen.len() > COMMANDS_MAX {
                return Err(format!("the advice does not end: {:#?}", self.seen));
            }
            self.follow(&line).await.map_err(|fault| format!("{fault} (after the advice `{line}`)"))?;
        }

        if self.incident.setting.theme == Theme::LibraryRelease {
            self.upgrade_with_helm().await?;
        }
        Ok(if is_success { Verdict::Equal } else { Verdict::Named })
    }

    async fn undo_own_command(&mut self, rng: &mut Rng) -> Result<bool, String> {
        let command = self.choose_command(rng);
        self.has_moment = command.contains("MOMENT");
        let revision = self.incident.revision;
        let at = |moment: &str| command.replace("MOMENT", moment);
        let line = at(&format!("revision={revision}"));

        let Some((quiet_since, wall_time)) = self.incident.quiet_since else {
            if rng.one_in(5) && self.save_plan(&line, "plan.json").await? {
                if rng.one_in(2) {
                    reconcile(self.world).await;
                }
                return self.apply_saved(&line, "plan.json").await;
            }
            return self.undo(&line).await;
        };

        if rng.one_in(3) {
            let time = (wall_time + QUIET / 2).to_string();
            self.names.moments.insert(time.clone(), revision);
            return self.undo(&at(&time)).await;
        }

        // An age moves on. Only a plan that was made quickly enough is known to mean the moment before the incident.
        for attempt in 0..COMMANDS_MAX {
            let age = (quiet_since.elapsed() - MARGIN).as_secs();
            let (moment, file) = (format!("{age}s"), format!("plan-{attempt}.json"));
            let advice = (self.queue.clone(), self.seen.clone());
            self.names.moments.insert(moment.clone(), revision);
            let saved = self.save_plan(&at(&moment), &file).await;
            self.names.moments.remove(&moment);

            if quiet_since.elapsed() + MARGIN < Duration::from_secs(age) + QUIET {
                return if saved? { self.apply_saved(&line, &file).await } else { self.undo(&line).await };
            }
            (self.queue, self.seen) = advice;
        }
        Err("no plan was made within the quiet time".to_owned())
    }

    /// Returns a command line in which `MOMENT` stands for the moment before the incident.
    fn choose_command(&self, rng: &mut Rng) -> String {
        let Incident { setting, culprit, revision, .. } = self.incident;
        let changes = self.world.journal.changes.iter();
        let changes = changes
            .filter(|change| change.end > *revision && change.user == *culprit && !change.key.is_record());
        let changed: Vec<&Key> = changes.clone().map(|change| &change.key).collect();
        let deleted: Vec<&Key> =
            changes.filter(|change| change.is_deletion()).map(|change| &change.key).collect();

        let mut choose_object = |keys: &[&Key]| {
            let roots: Vec<&Key> = keys.iter().copied().filter(|key| key.namespace.is_empty()).collect();
            match (keys, roots.as_slice()) {
                ([], _) => format!("namespace/{SHOP}"),
                (_, [_, ..]) if rng.one_in(2) => argument(rng.choose(&roots)),
                _ => argument(rng.choose(keys)),
            }
        };
        let (changed_object, deleted_object) = (choose_object(&changed), choose_object(&deleted));
        let users = if rng.one_in(2) { format!("--user {culprit}") } else { "--all-users".to_owned() };

        let kind = match setting.theme {
            Theme::Snapshot | Theme::OtherCluster => 10 + rng.below(2),
            Theme::LibraryRelease => rng.choose(&[0, 0, 0, 3, 7]),
            Theme::Gap | Theme::SkewedClock | Theme::OtherUsers => rng.below(8),
            Theme::ReusedName => rng.choose(&[0, 3, 5, 5, 7, 8, 8, 8]),
            _ => rng.below(10),
        };
        let mut line = match kind {
            0..3 => format!("pintle revert namespace/{SHOP} {users} --since MOMENT"),
            3..5 => format!("pintle revert -A {users} --since MOMENT"),
            5..7 => format!("pintle revert {changed_object} {users} --since MOMENT"),
            7 => format!("pintle undelete namespace/{SHOP} --at MOMENT"),
            8..10 => format!("pintle undelete {deleted_object}"),
            10 => format!("pintle undelete namespace/{SHOP} --from {SNAPSHOT}"),
            _ => format!("pintle undelete {deleted_object} --from {SNAPSHOT}"),
        };

        if kind < 7 && rng.one_in(2) {
            line += &format!(" {DELETE_CREATED}");
        }
        let web = Key::new("Deployment", SHOP, "web");
        if kind < 5 && self.world.journal.lost_until <= *revision && changed.contains(&&web) && rng.one_in(5)
        {
            line += &format!(" --skip '{web:?}'");
        }
        // Consent to one thing is no consent to the other.
        if rng.one_in(4) {
            line += &format!(" {}", rng.choose(&[OVERWRITE, OVERWRITE, INTO_RECREATED]));
        }
        self.with_kubeconfig(&line)
    }

    fn with_kubeconfig(&self, line: &str) -> String {
        if self.incident.setting.names_kubeconfig {
            format!("{line} {KUBECONFIG_FLAGS}")
        } else {
            line.to_owned()
        }
    }

    /// Lists the changes, and returns the command of the last line. That must select all that the list covers.
    async fn read_history(&mut self, rng: &mut Rng) -> Result<String, String> {
        let user = format!("-A --user {}", self.incident.culprit);
        let scope = rng.choose(&["-n shop", "-n shop", "-A", &user]);
        let (journal, revision) = (&self.world.journal, self.incident.revision);
        let listed = format!("{scope} --since revision={}", revision.max(journal.lost_until));
        let listed = self.parse(&format!("pintle revert {listed}")).await?;

        let line = self.with_kubeconfig(&format!("pintle history {scope} --since revision={revision}"));
        let output = self.read(&line).await?;
        let journal = &self.world.journal;
        let mut expected = Goals::of(&listed, journal, &journal.changes).objects;
        expected.retain(|key, _| listed.targets.iter().all(|namespace| namespace.name == key.namespace));
        // The list may hide what controllers have deleted with an owner or a CRD.
        expected.retain(|key, goal| {
            let is_dependent =
                key.kind == "Database" || goal.then.as_ref().is_some_and(|then| then.owner(key).is_some());
            !is_dependent || output.stdout.contains(&format!("/{} ", key.name))
        });

        let Some(advice) = commands_in(output.stdout.lines().last().unwrap_or_default()).pop() else {
            return if expected.is_empty() {
                Ok(self.with_kubeconfig("pintle undelete namespace/shop"))
            } else {
                Err("the list does not end with a command".to_owned())
            };
        };
        let advised = Goals::of(&self.parse(&advice).await?, journal, &journal.changes).objects;
        for (key, goal) in expected {
            if advised.get(&key).map(Goal::revision) != Some(goal.revision()) {
                return Err(format!("`{advice}` does not undo the listed change of {key:?}"));
            }
        }

        self.queue.retain(|queued| *queued != advice);
        Ok(advice)
    }

    async fn follow(&mut self, line: &str) -> Result<(), String> {
        let words = self.world.words(line).await.ok_or("the shell can't read it")?;
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        if words.contains(&"--apply") {
            return Err("advice must only print a plan".to_owned());
        }

        match words[..] {
            ["pintle", "undelete" | "revert", ..] => {
                self.check_moment(&self.parse(line).await?)?;
                self.undo(line).await.map(drop)
            }
            ["pintle", "history", ..] => self.read(line).await.map(drop),
            ["kubectl", ..] => {
                let output = self.read(line).await?;
                let is_fine = output.code == Some(0) || output.stderr.contains("NotFound");
                if is_fine { Ok(()) } else { Err("it fails".to_owned()) }
            }
            // The other commands take no kubeconfig, so they would not reach this cluster.
            _ => Err("it is no command for this cluster".to_owned()),
        }
    }

    /// Advice must lead to the versions of the user's moment, or to those with which history begins.
    fn check_moment(&self, advice: &Invocation) -> Result<(), String> {
        let journal = &self.world.journal;
        let moment = self.incident.revision.max(journal.lost_until);
        let source = match advice.source {
            Source::Since(revision) if self.has_moment && revision != self.incident.revision => {
                Source::Since(moment)
            }
            Source::At(revision) if self.has_moment && revision != self.incident.revision => {
                Source::At(moment)
            }
            _ => return Ok(()),
        };

        let expected = Goals::of(&Invocation { source, ..advice.clone() }, journal, &journal.changes).objects;
        let advised = Goals::of(advice, journal, &journal.changes).objects;
        match advised
            .iter()
            .find(|(key, goal)| expected.get(key).map(Goal::revision) != Some(goal.revision()))
        {
            Some((key, _)) => Err(format!("it leads to another version of {key:?} than the user's moment")),
            None => Ok(()),
        }
    }

    /// Reads the plan of a command, applies it, and returns whether that has succeeded.
    async fn undo(&mut self, line: &str) -> Result<bool, String> {
        self.seen.insert(line.to_owned());
        let invocation = self.parse(line).await?;
        let plan = self.read(line).await?;
        self.queue_flags(line, &plan);

        let plan = self.read(&format!("{line} -o json")).await?;
        let journal = &self.world.journal;
        Judge::new(&invocation, journal, journal.changes.len()).check_plan(&Report::parse(&plan.stdout)?)?;

        self.apply(line, line, &invocation).await
    }

    /// Returns false if the command has refused for a reason.
    async fn save_plan(&mut self, line: &str, file: &str) -> Result<bool, String> {
        let mut invocation = self.parse(line).await?;
        let output = self.read(&format!("{line} --save-plan {file} -o json")).await?;

        let journal = &self.world.journal;
        let judge = Judge::new(&invocation, journal, journal.changes.len());
        let report = Report::parse(&output.stdout)?;
        if !self.world.has_file(file) {
            return if judge.may_refuse() {
                Ok(false)
            } else {
                Err("no plan is saved, without a reason".to_owned())
            };
        }
        judge.check_plan(&report)?;

        invocation.saved_at = Some(journal.revision);
        self.names.plans.insert(file.to_owned(), invocation);
        Ok(true)
    }

    async fn apply_saved(&mut self, original: &str, file: &str) -> Result<bool, String> {
        let command = original.split(' ').nth(1).unwrap();
        let line = self.with_kubeconfig(&format!("pintle {command} --plan {file}"));
        let invocation = self.parse(&line).await?;
        self.apply(&line, original, &invocation).await
    }

    /// `original` is the command to which advised flags are added.
    async fn apply(&mut self, line: &str, original: &str, invocation: &Invocation) -> Result<bool, String> {
        let first_write = self.world.journal.changes.len();
        let output = self.run(&format!("{line} --apply -o json")).await?;
        self.queue_flags(original, &output);

        let report = Report::parse(&output.stdout)?;
        let is_success = output.code == Some(0);
        let judge = Judge::new(invocation, &self.world.journal, first_write);
        judge.check_writes(&report)?;
        judge.check_result(&report, is_success)?;

        for (uid, former_uid) in judge.restored_namespaces() {
            self.world.journal.record_restored_namespace(uid, &former_uid);
        }
        Ok(is_success)
    }

    /// Runs a command that must write nothing.
    async fn read(&mut self, line: &str) -> Result<ProgramOutput, String> {
        let first_write = self.world.journal.changes.len();
        let output = self.run(line).await?;
        match self.world.journal.changes.get(first_write) {
            Some(write) => Err(format!("wrong write to {:?}: there is no --apply", write.key)),
            None => Ok(output),
        }
    }

    async fn run(&mut self, line: &str) -> Result<ProgramOutput, String> {
        let output = self.world.run(line).await;
        let printed = printed(&output);
        self.world
            .log
            .extend(printed.lines().filter(|line| !line.is_empty()).map(|line| format!("    {line}")));
        if !matches!(output.code, Some(0 | 1)) || output.stderr.contains(USAGE_ERROR) {
            return Err("a usage error or a crash".to_owned());
        }

        for advice in commands_in(&printed) {
            let has_flags = ["--kubeconfig", "--context"].iter().all(|flag| advice.contains(flag));
            if self.incident.setting.names_kubeconfig && !has_flags {
                return Err(format!("the advice `{advice}` lacks the user's --kubeconfig or --context"));
            }
            self.enqueue(advice);
        }
        Ok(output)
    }

    /// Queues the command again with the flags that its output has advised without a whole command.
    fn queue_flags(&mut self, line: &str, output: &ProgramOutput) {
        let printed = printed(output);
        let prose =
            commands_in(&printed).iter().fold(printed.clone(), |rest, command| rest.replace(command, ""));

        let advised = CONSENTS.iter().filter(|flag| prose.contains(*flag) && !line.contains(*flag));
        let flags: String = advised.map(|flag| format!(" {flag}")).collect();
        if !flags.is_empty() {
            self.enqueue(format!("{line}{flags}"));
        }

        // Otherwise the writes of each run would lead to advice with a later end.
        if !line.contains("--until") {
            for advised in MOMENT_FLAGS.find_iter(&prose).filter(|found| found.as_str().contains("revision="))
            {
                self.enqueue(MOMENT_FLAGS.replace(line, advised.as_str()).into_owned());
            }
        }
    }

    fn enqueue(&mut self, line: String) {
        if self.seen.insert(line.clone()) {
            self.queue.push_back(line);
        }
    }

    async fn parse(&self, line: &str) -> Result<Invocation, String> {
        let words = self.world.words(line).await.ok_or("the shell can't read it")?;
        Invocation::parse(&words, &self.names)
    }

    /// Real Helm must accept a release whose records are as they were before the incident.
    async fn upgrade_with_helm(&mut self) -> Result<(), String> {
        let journal = &self.world.journal;
        let (then, now) = (journal.state_at(self.incident.revision), &journal.now);
        let is_as_it_was = records(&then) == records(now)
            && records(now)
                .iter()
                .all(|(_, key)| key.namespace == SHOP && then[key].fields == now[key].fields);
        if !is_as_it_was {
            return Ok(());
        }

        let flags = "--disable-openapi-validation --kubeconfig 'our clusters' --kube-context 'the drill'";
        let output = self.world.run(&format!("helm upgrade app '{CHART}' -n {SHOP} {flags}")).await;
        if output.code == Some(0) {
            Ok(())
        } else {
            Err(format!("the next upgrade fails: {}", output.stderr))
        }
    }
}

fn argument(key: &Key) -> String {
    // Only the whole name finds the objects of a deleted CRD.
    let resource = if key.kind == "Database" { "databases.example.com" } else { key.resource().1 };
    let namespace = if key.namespace.is_empty() { String::new() } else { format!(" -n {}", key.namespace) };
    format!("{resource}/{}{namespace}", key.name)
}

/// Both streams as text. JSON becomes a line for each row and each note, without its escapes.
fn printed(output: &ProgramOutput) -> String {
    fn strings(value: &Json) -> Vec<&str> {
        match value {
            Json::Array(items) => items.iter().flat_map(strings).collect(),
            Json::Object(map) => map
                .iter()
                .filter(|(name, _)| *name != "apiVersion")
                .flat_map(|(_, part)| strings(part))
                .collect(),
            other => vec![text(other)],
        }
    }

    let Ok(Json::Object(report)) = output.stdout.parse() else {
        return format!("{}{}", output.stdout, output.stderr);
    };
    let lists = report.iter().filter_map(|(name, list)| Some((name, list.as_array()?)));
    let lines = lists.flat_map(|(name, list)| {
        list.iter().map(move |item| format!("{name}: {}\n", strings(item).join(" ")))
    });
    lines.collect::<String>() + &output.stderr
}

/// The commands between backticks. Two words, as in `pintle history`, are only the name of one.
fn commands_in(text: &str) -> Vec<String> {
    let quoted = text.lines().flat_map(|line| line.split('`').skip(1).step_by(2));
    let is_command = |quote: &&str| {
        (quote.starts_with("pintle ") || quote.starts_with("kubectl ")) && quote.split(' ').count() > 2
    };
    quoted.filter(is_command).map(str::to_owned).collect()
}
