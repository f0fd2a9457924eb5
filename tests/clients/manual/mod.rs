//! Runs the commands of pages in a shell, as a reader would, and compares their output with the page.
//!
//! `pages.yaml` says what each page takes for granted, and `prelude.sh` has the shell's functions. The sessions with
//! other people's programs in `programs/` are such pages too.
#![cfg(unix)]

mod page;
mod shell;
mod tour;

use pintle_launcher::free_address;
use pintle_meta::Value;
use pintle_skip::repository;
use pintle_tests::manual::{self, Step};
use pintle_tests::{Directory, Kubectl, pintle_chaos, program, skip};
use regex::Regex;
use shell::Shell;
use std::fs;
use std::process::Command;

/// Defines a module with a test for each of these entries of `pages.yaml`.
macro_rules! page_tests {
    ($module:ident: $($name:ident)*) => {
        mod $module {
            $(#[tokio::test]
            async fn $name() {
                super::follow(stringify!($name)).await;
            })*
        }
    };
}

page_tests!(programs: opentofu storage_migrator traefik);
page_tests!(pages:
    readme development_server testing_operators api_faults cluster_copy load_testing
    admission audit authentication authorization encryption revocation
    archive backup chaos_testing disk_damage etcd_migration flow_control high_availability history history_on_kube_apiserver
    logs_and_traces monitoring storage storage_cluster top_and_trace troubleshooting
);

/// Ports in examples. Each is replaced with a free one.
const EXAMPLE_PORTS: [&str; 5] = ["2379", "2380", "2381", "6443", "8001"];

async fn follow(name: &str) {
    if !cfg!(target_os = "linux") {
        return skip("use Linux, which has 127.0.0.2 and the GNU tools");
    }
    if !programs_are_installed().await {
        return;
    }

    let home = Directory::new();
    let pages = fs::read(repository().join("tests/clients/manual/pages.yaml")).unwrap();
    let pages = pintle_schema::yaml::parse(&pages).unwrap().value;
    let settings = pages.at(&[name]).expect("pages.yaml has an entry for each test");
    let localize = localizer(settings, &home);
    let page = localize(&fs::read_to_string(repository().join(settings.text_at(&["page"]))).unwrap());

    let mut shell = Shell::start(&home).await;
    if page.contains("pintle-chaos verify --") {
        std::os::unix::fs::symlink(pintle_chaos(), home.path().join("bin/pintle-chaos")).unwrap();
    }
    run(&mut shell, &silent(". tests/clients/manual/prelude.sh")).await;
    for (condition, advice) in entries(settings, "needs") {
        if shell.run(condition).await.status != 0 {
            return skip(advice.as_str().unwrap());
        }
    }
    if page.contains("$ pintle-load ") {
        std::os::unix::fs::symlink(pintle_tests::pintle_load(), home.path().join("bin/pintle-load")).unwrap();
    }
    for (file, part) in entries(settings, "files") {
        let block =
            manual::all_blocks(&page).into_iter().find(|block| block.text.contains(part.as_str().unwrap()));
        home.write(file, &block.expect(file).text);
    }

    let additions =
        |commands: &Value| commands.texts_at(&[]).map(|command| silent(&localize(command))).collect();
    let mut steps: Vec<Step> = additions(&settings["setup"]);
    let mut before = entries(settings, "before");
    for step in page_steps(settings, &page) {
        for (_, commands) in before.extract_if(.., |(part, _)| step.command.contains(&localize(part))) {
            steps.extend(additions(commands));
        }
        let skipped = entries(settings, "skip");
        if !skipped.iter().any(|(part, _reason)| step.command.contains(&localize(part))) {
            steps.push(step);
        }
    }
    assert!(before.is_empty(), "the page no longer has these commands: {before:?}");
    steps.extend(additions(&settings["check"]));

    for step in &steps {
        run(&mut shell, step).await;
    }
}

/// Returns a function that moves the examples of a text to the loopback interface and into `home`.
fn localizer(settings: &Value, home: &Directory) -> impl Fn(&str) -> String {
    let home = home.path().display();
    let mut rules: Vec<(String, String)> = Vec::new();
    for (example, actual) in entries(settings, "replace") {
        rules.push((regex::escape(example), actual.as_str().unwrap().replace('$', "$$")));
    }
    rules.push((r"\b10\.0\.0\.".to_owned(), "127.0.0.".to_owned()));
    rules.push(("([ =])/(etc|var)/".to_owned(), format!("${{1}}{home}/${{2}}/")));
    rules.extend(
        EXAMPLE_PORTS
            .map(|port| (format!(r"([:=]){port}\b"), format!("${{1}}{}", free_address().unwrap().port()))),
    );

    let rules: Vec<_> =
        rules.into_iter().map(|(pattern, actual)| (Regex::new(&pattern).unwrap(), actual)).collect();
    move |text| {
        rules
            .iter()
            .fold(text.to_owned(), |text, (pattern, actual)| pattern.replace_all(&text, actual).into_owned())
    }
}

fn page_steps(settings: &Value, page: &str) -> Vec<Step> {
    let mut steps = manual::steps(page);
    assert!(!steps.is_empty(), "the page has no commands");

    if !settings.text_at(&["page"]).starts_with("tests/") {
        for line in steps.iter_mut().flat_map(|step| &mut step.shown) {
            *line = page::mask_varying(line);
        }
    }
    steps
}

async fn run(shell: &mut Shell, step: &Step) {
    // A new example on a page must not make a test call another machine. Nobody calls the issuer of tokens.
    let urls = Regex::new(r"(issuer=)?(?:https?|s3)://(127\.0\.0\.|\$IP:)?").unwrap();
    let is_local = urls.captures_iter(&step.command).all(|url| url.get(1).or(url.get(2)).is_some());
    assert!(is_local, "replace the URL in pages.yaml, or skip the command: {}", step.command);

    let outcome = shell.run(&step.command).await;
    if let Some(mismatch) = page::mismatch(step, &outcome) {
        panic!("$ {}\n{}\n{mismatch}", step.command, outcome.output);
    }
}

/// A command that only has to succeed.
fn silent(command: &str) -> Step {
    Step { command: command.to_owned(), shown: Vec::new() }
}

fn entries<'a>(settings: &'a Value, key: &str) -> Vec<(&'a str, &'a Value)> {
    let map = settings.at(&[key]).and_then(Value::as_map);
    map.into_iter().flat_map(|map| map.iter()).map(|(key, value)| (key.as_str(), value)).collect()
}

/// Prints `SKIPPED` if a program is missing.
async fn programs_are_installed() -> bool {
    // Before version 3.2, it has no `--version`.
    let has_openssl = Command::new("openssl").arg("version").output().is_ok();
    let are_installed = has_openssl && ["bash", "curl", "python3"].into_iter().all(program::exists);
    if !are_installed {
        skip("install bash, curl, openssl and python3");
    }
    are_installed && Kubectl::is_installed().await
}

/// Without a namespace, a command would create its object in `default`, where the chart's Pods don't find it.
#[test]
fn commands_for_the_chart_name_its_namespace() {
    let calls_cluster = Regex::new(r"\b(kubectl|helm) ").unwrap();
    let names_object_of_chart = Regex::new(r"[ /]pintle-[a-z]").unwrap();
    let names_namespace = Regex::new(r"(--namespace|-n)[ =]pintle\b|--kubeconfig|create namespace").unwrap();

    for directory in ["install", "guides", "operations"] {
        for entry in fs::read_dir(repository().join("docs").join(directory)).unwrap() {
            let path = entry.unwrap().path();
            for Step { command, .. } in manual::steps(&fs::read_to_string(&path).unwrap()) {
                let is_for_chart = path.ends_with("helm.md") || names_object_of_chart.is_match(&command);
                let is_correct =
                    !(is_for_chart && calls_cluster.is_match(&command)) || names_namespace.is_match(&command);
                assert!(is_correct, "{}: {command}", path.display());
            }
        }
    }
}
