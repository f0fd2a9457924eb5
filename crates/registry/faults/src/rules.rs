//! The rules as users write them, and the requests that they select.

use pintle_meta::value::to_json;
use pintle_schema::yaml;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use std::fmt;
use std::time::Duration;

const MIXED: &str = include_str!("mixed.yaml");
const DEFAULT_SEED: u64 = 1;
/// Each request is compared with all rules.
const TEXT_BYTES_MAX: usize = 64 << 10;
const DURATION_MAX: Duration = Duration::from_secs(3600);

/// Valid rules, in the order in which they are tried.
#[derive(Clone, Debug)]
pub struct Rules {
    pub(crate) seed: u64,
    pub(crate) rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    seed: Option<u64>,
    preset: Option<Preset>,
    #[serde(default)]
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Preset {
    Mixed,
}

/// A fault, and the requests that get it. An empty list selects all.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Rule {
    /// What happens.
    pub fault: Fault,
    /// Whether it selects only the writes that are typical of a controller. Only the handlers can tell that.
    #[serde(default)]
    pub controller_writes: bool,
    #[serde(default)]
    users: Vec<String>,
    #[serde(default)]
    verbs: Vec<String>,
    #[serde(default)]
    resources: Vec<String>,
    #[serde(default)]
    namespaces: Vec<String>,
    #[serde(default)]
    names: Vec<String>,
    pub(crate) count: Option<u64>,
    pub(crate) probability: Option<f64>,
    #[serde(default, deserialize_with = "duration")]
    pub(crate) duration: Option<Duration>,
}

/// Something that a real cluster does to its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Fault {
    /// Another client writes the object first, so a request with a resourceVersion gets 409.
    Conflict,
    /// 429, with `Retry-After`.
    TooManyRequests,
    /// 500, without an effect.
    ServerError,
    /// The request waits before it is handled.
    Delay,
    /// The write is stored, and the client gets 504.
    LostResponse,
    /// An event arrives late.
    WatchLag,
    /// The watch ends before an event.
    WatchEnd,
    /// The watch gets 410 in place of an event.
    WatchExpiry,
    /// A list that allows an old state lacks the last change of its resource.
    StaleList,
}

/// What rules know of a request. A part that it lacks is empty.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Request {
    /// The name of the user, after any impersonation.
    pub user: String,
    /// The verb, as in RBAC.
    pub verb: String,
    /// The API group.
    pub group: String,
    /// The resource, as in RBAC: `deployments` or `deployments/status`.
    pub resource: String,
    /// The namespace.
    pub namespace: String,
    /// The name in the URL.
    pub name: String,
}

/// Why rules are rejected.
#[derive(Debug, thiserror::Error)]
#[error("invalid fault rules: {0}")]
pub struct InvalidRules(String);

impl Rules {
    /// Reads the value of a flag or a variable: `mixed`, `mixed:SEED`, `none`, a YAML document, or the path of one.
    ///
    /// # Errors
    /// If the file can't be read, or a rule is invalid.
    pub fn of_setting(setting: &str) -> Result<Rules, InvalidRules> {
        let text = match (setting, setting.strip_prefix("mixed:")) {
            ("none", _) => "rules: []".to_owned(),
            ("mixed", _) => "preset: mixed".to_owned(),
            _ if setting.contains(['{', '\n']) || setting.contains(": ") => setting.to_owned(),
            (_, Some(seed)) => format!("{{preset: mixed, seed: {}}}", parse_seed(seed)?),
            (path, None) => read_file(path)?,
        };
        Rules::parse(text.as_bytes())
    }

    /// Reads [`VARIABLE`](crate::VARIABLE). Returns `None` if it is unset or empty.
    ///
    /// # Errors
    /// Those of [`of_setting`](Self::of_setting).
    pub fn of_environment() -> Result<Option<Rules>, InvalidRules> {
        let Some(setting) = std::env::var_os(crate::VARIABLE).filter(|setting| !setting.is_empty()) else {
            return Ok(None);
        };
        match Rules::of_setting(&setting.to_string_lossy()) {
            Ok(rules) => Ok(Some(rules)),
            Err(InvalidRules(why)) => Err(InvalidRules(format!("{}: {why}", crate::VARIABLE))),
        }
    }

    /// Parses a YAML or JSON document. It never reads a file, so the text may come from a request.
    ///
    /// # Errors
    /// If the text is too long, or a rule is invalid.
    pub fn parse(text: &[u8]) -> Result<Rules, InvalidRules> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(InvalidRules(format!("they have more than {TEXT_BYTES_MAX} bytes")));
        }
        let value = yaml::parse(text).map_err(|error| InvalidRules(error.to_string()))?.value;
        if value.as_map().is_none() {
            return Err(InvalidRules(
                "expected a document such as `rules: [{fault: conflict}]`, `rules: []` or `preset: mixed`"
                    .to_owned(),
            ));
        }

        let Document { seed, preset, mut rules } =
            serde_json::from_slice(&to_json(&value)).map_err(|error| {
                // The position is not one in the user's text.
                let position = format!(" at line {} column {}", error.line(), error.column());
                InvalidRules(error.to_string().replace(&position, ""))
            })?;
        for (rule, number) in rules.iter().zip(1..) {
            rule.check().map_err(|why| InvalidRules(format!("rule {number}: {why}")))?;
        }

        if let Some(Preset::Mixed) = preset {
            rules.extend(Rules::parse(MIXED.as_bytes())?.rules);
        }
        Ok(Rules { seed: seed.unwrap_or(DEFAULT_SEED), rules })
    }
}

fn parse_seed(text: &str) -> Result<u64, InvalidRules> {
    text.parse().map_err(|_| InvalidRules(format!("the seed {text:?} is no number")))
}

fn read_file(path: &str) -> Result<String, InvalidRules> {
    pintle_input::file::read(path).map_err(|error| {
        InvalidRules(format!(
            "{path:?} is not `mixed`, `mixed:SEED` or `none`, and can't be read as a file: {error}"
        ))
    })
}

fn duration<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Duration>, D::Error> {
    let text = String::deserialize(input)?;
    match pintle_input::duration::parse(&text).map_err(D::Error::custom)? {
        duration if duration <= DURATION_MAX => Ok(Some(duration)),
        _ => Err(D::Error::custom(format!("the duration {text} is not between 0s and 1h"))),
    }
}

impl Rule {
    fn check(&self) -> Result<(), String> {
        let fault = self.fault;
        if self.probability.is_some_and(|probability| !(0.0..=1.0).contains(&probability)) {
            return Err("the probability must be between 0 and 1".to_owned());
        }
        match (matches!(fault, Fault::Delay | Fault::WatchLag), self.duration) {
            (true, None) => return Err(format!("{fault} needs a duration, such as 500ms")),
            (false, Some(_)) => return Err(format!("{fault} has no duration")),
            _ => {}
        }

        let mut patterns =
            [&self.users, &self.resources, &self.namespaces, &self.names].into_iter().flatten();
        if let Some(pattern) = patterns.find(|pattern| pattern.matches('*').count() > 1) {
            return Err(format!("{pattern:?} has more than one *"));
        }

        let mut possible = fault.verbs().to_vec();
        if self.controller_writes {
            possible.retain(|verb| ["create", "update", "patch"].contains(verb));
        }
        if possible.is_empty() {
            return Err(format!("{fault} can't happen to controllerWrites"));
        }
        match self.verbs.iter().find(|pattern| !possible.iter().any(|verb| is_match(pattern, verb))) {
            Some(verb) => {
                Err(format!("{fault} can't happen to the verb {verb:?}, only to {}", possible.join(", ")))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn selects(&self, request: &Request) -> bool {
        self.fault.verbs().contains(&request.verb.as_str())
            && is_selected(&self.verbs, &request.verb)
            && is_selected(&self.users, &request.user)
            && is_selected(&self.namespaces, &request.namespace)
            && is_selected(&self.names, &request.name)
            && (is_selected(&self.resources, &request.resource)
                || is_selected(&self.resources, &request.resource_with_group()))
    }
}

fn is_selected(patterns: &[String], text: &str) -> bool {
    patterns.is_empty() || patterns.iter().any(|pattern| is_match(pattern, text))
}

/// One `*` in a pattern stands for any text.
fn is_match(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        Some((start, end)) => text.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => pattern == text,
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.fault)?;
        if self.controller_writes {
            write!(f, " controllerWrites")?;
        }

        let lists = [
            ("users", &self.users),
            ("verbs", &self.verbs),
            ("resources", &self.resources),
            ("namespaces", &self.namespaces),
            ("names", &self.names),
        ];
        for (name, patterns) in lists.into_iter().filter(|(_, patterns)| !patterns.is_empty()) {
            write!(f, " {name}={}", patterns.join(",").escape_debug())?;
        }

        if let Some(duration) = self.duration {
            write!(f, " duration={duration:?}")?;
        }
        if let Some(probability) = self.probability {
            write!(f, " probability={probability}")?;
        }
        if let Some(count) = self.count {
            write!(f, " count={count}")?;
        }
        Ok(())
    }
}

impl Fault {
    /// The verbs to which it can happen.
    fn verbs(self) -> &'static [&'static str] {
        match self {
            Fault::TooManyRequests | Fault::ServerError | Fault::Delay => {
                &["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"]
            }
            Fault::Conflict => &["update", "patch"],
            Fault::LostResponse => &["create", "update", "patch", "delete", "deletecollection"],
            Fault::WatchLag | Fault::WatchEnd | Fault::WatchExpiry => &["watch"],
            Fault::StaleList => &["list"],
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // serde writes the name that rules use.
        self.serialize(f)
    }
}

impl Request {
    /// Such as `deployments.apps/status`.
    fn resource_with_group(&self) -> String {
        let mut resource = self.resource.clone();
        if !self.group.is_empty() {
            resource.insert_str(resource.find('/').unwrap_or(resource.len()), &format!(".{}", self.group));
        }
        resource
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource_with_group())?;
        if !self.name.is_empty() {
            write!(f, " {}", self.name.escape_debug())?;
        }
        if !self.namespace.is_empty() {
            write!(f, " in {}", self.namespace.escape_debug())?;
        }
        write!(f, " by {}", self.user.escape_debug())
    }
}
