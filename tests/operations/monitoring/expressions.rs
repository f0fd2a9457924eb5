//! Expressions of the rules and of the dashboard.

use crate::support::deploy;
use pintle_meta::Value;
use pintle_schema::yaml;
use regex::Regex;

/// Files in `deploy/monitoring`.
pub(crate) const RULES: &str = "rules.yaml";
const DASHBOARD: &str = "dashboard.json";

/// Variables of the dashboard, and their values for the test.
const VARIABLES: [(&str, &str); 5] = [
    ("$__rate_interval", "1m"),
    ("$apiserver", "apiserver"),
    ("$server", ".+"),
    ("$storage", "etcd"),
    ("$member", ".+"),
];

/// Expression in PromQL.
#[derive(Debug)]
pub(crate) struct Expression {
    /// Name of the rule, or title of the panel.
    #[allow(dead_code, reason = "printed when the test fails")]
    name: String,
    pub(crate) text: String,
}

/// Alerting rule.
#[derive(Debug)]
pub(crate) struct Alert {
    pub(crate) name: String,
    pub(crate) runbook_url: String,
}

impl Expression {
    /// Names of the metrics that it selects by labels.
    pub(crate) fn metrics(&self) -> Vec<&str> {
        let selector = Regex::new(r"\w+\{").unwrap();
        selector.find_iter(&self.text).map(|found| found.as_str().trim_end_matches('{')).collect()
    }

    /// The expression with the results 0 and 1 instead of its last condition, which hides all series of a
    /// healthy cluster.
    pub(crate) fn without_condition(&self) -> String {
        let condition = Regex::new(r" (==|<|>) ").unwrap();
        match condition.find_iter(&self.text).last() {
            Some(last) => format!("{}bool {}", &self.text[..last.end()], &self.text[last.end()..]),
            None => self.text.clone(),
        }
    }
}

/// Text of a file in `deploy/monitoring`.
pub(crate) fn source(file: &str) -> String {
    std::fs::read_to_string(deploy("monitoring").join(file)).unwrap()
}

/// All expressions.
pub(crate) fn all() -> Vec<Expression> {
    let rules = read(RULES);
    let dashboard = read(DASHBOARD);

    let rules = rules.items_at(&["groups"]).iter().flat_map(|group| group.items_at(&["rules"])).map(|rule| {
        let name = format!("{}{}", rule.text_at(&["record"]), rule.text_at(&["alert"]));
        Expression { name, text: rule.text_at(&["expr"]).to_owned() }
    });

    let panels = dashboard.items_at(&["panels"]).iter().flat_map(|panel| {
        let title = panel.text_at(&["title"]);
        panel.items_at(&["targets"]).iter().map(move |target| expression(title, target.text_at(&["expr"])))
    });

    // Queries for the values of variables: `label_values(series, label)`.
    let variables = dashboard.items_at(&["templating", "list"]).iter().filter_map(|variable| {
        let series = variable.text_at(&["definition"]).strip_prefix("label_values(")?;
        Some(expression(variable.text_at(&["name"]), series.rsplit_once(',').unwrap().0))
    });

    rules.chain(panels).chain(variables).collect()
}

/// All alerts.
pub(crate) fn alerts() -> Vec<Alert> {
    let file = read(RULES);
    let rules = file.items_at(&["groups"]).iter().flat_map(|group| group.items_at(&["rules"]));

    let alerts = rules.filter(|rule| rule.get("alert").is_some()).map(|rule| Alert {
        name: rule.text_at(&["alert"]).to_owned(),
        runbook_url: rule.text_at(&["annotations", "runbook_url"]).to_owned(),
    });
    alerts.collect()
}

fn expression(name: &str, text: &str) -> Expression {
    let text = VARIABLES.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value));
    assert!(!text.contains('$'), "unknown variable in {text}");
    Expression { name: name.to_owned(), text }
}

fn read(file: &str) -> Value {
    yaml::parse(source(file).as_bytes()).unwrap().value
}
