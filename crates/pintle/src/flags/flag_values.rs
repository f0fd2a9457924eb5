//! Values of all flags: parsed from the command line, or the defaults.

use super::error::FlagError;
use super::table::FlagTable;
use super::value;
use clap::ArgMatches;
use pintle_command::go_syntax;
use pintle_config::NamedCertificate;
use pintle_meta::time;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

/// Values by flag name. All values were validated by `FlagValues::read`, so the getters do not fail.
#[derive(Clone, Debug, Default)]
pub(crate) struct FlagValues {
    /// In command-line order; the last value wins, except for lists.
    values: BTreeMap<&'static str, Vec<String>>,
    defaults: BTreeMap<&'static str, &'static str>,
    /// Value of the environment variable that gives `--emulated-version` its default.
    pub(crate) version_variable: Option<String>,
}

/// Reason why the getters may unwrap parse results.
const CHECKED: &str = "`FlagValues::read` rejects malformed values";

impl FlagValues {
    /// Validates the values that clap has collected.
    ///
    /// # Errors
    /// [`FlagError::Value`] for the first malformed value.
    pub(crate) fn read(flags: &FlagTable, matches: &ArgMatches) -> Result<FlagValues, FlagError> {
        let mut flag_values = FlagValues::default();
        for flag in flags.iter() {
            flag_values.defaults.insert(flag.name, flag.default);
            let Some(values) = matches.get_many::<String>(flag.name) else { continue };
            let values: Vec<String> = values.cloned().collect();

            if let Some(invalid) = values.iter().find(|value| !flag.kind.accepts(value)) {
                let expected = flag.kind.expected();
                return Err(FlagError::Value { flag: flag.name, value: invalid.clone(), expected });
            }
            flag_values.values.insert(flag.name, values);
        }
        Ok(flag_values)
    }

    /// Parses arguments without the program's name and without `--help`.
    ///
    /// # Errors
    /// [`FlagError`] for the first invalid argument.
    pub(crate) fn from_words(words: &[&str]) -> Result<FlagValues, FlagError> {
        let flags = FlagTable::load();
        let arguments: Vec<String> = words.iter().map(ToString::to_string).collect();
        let words = super::normalize(&flags, &arguments)?;
        let matches = super::command(&flags).no_binary_name(true).try_get_matches_from(words);
        FlagValues::read(&flags, &matches.expect("`normalize` returns only arguments that clap accepts"))
    }

    /// Takes the value of a boolean flag from an environment variable, unless the flag is on the command line. An
    /// empty variable counts as unset.
    ///
    /// # Errors
    /// [`FlagError::Variable`] if the value is no boolean.
    pub(crate) fn read_bool_variable(
        &mut self,
        flag: &'static str,
        variable: &'static str,
    ) -> Result<(), FlagError> {
        let value = std::env::var_os(variable).unwrap_or_default().to_string_lossy().into_owned();
        if value.is_empty() || self.has(flag) {
            return Ok(());
        }
        if go_syntax::bool(&value).is_none() {
            return Err(FlagError::Variable { variable, value });
        }

        self.values.insert(flag, vec![value]);
        Ok(())
    }

    /// Whether the flag is on the command line.
    pub(crate) fn has(&self, flag: &str) -> bool {
        self.values.contains_key(flag)
    }

    /// Names of the flags on the command line.
    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.values.keys().copied()
    }

    /// Last value, or the default.
    pub(crate) fn text(&self, flag: &str) -> &str {
        let last = self.values.get(flag).and_then(|values| values.last());
        last.map_or_else(|| self.defaults.get(flag).copied().unwrap_or_default(), String::as_str)
    }

    /// Last value as a path; `None` if it is empty.
    pub(crate) fn path(&self, flag: &str) -> Option<std::path::PathBuf> {
        let text = self.text(flag);
        if text.is_empty() { None } else { Some(text.into()) }
    }

    /// Boolean value; false without a default.
    pub(crate) fn bool(&self, flag: &str) -> bool {
        match self.text(flag) {
            "" => false,
            text => go_syntax::bool(text).expect(CHECKED),
        }
    }

    /// Integer value; 0 without a default.
    pub(crate) fn int(&self, flag: &str) -> i64 {
        match self.text(flag) {
            "" => 0,
            text => value::int(text).expect(CHECKED),
        }
    }

    /// Floating-point value; 0 without a default.
    pub(crate) fn float(&self, flag: &str) -> f64 {
        match self.text(flag) {
            "" => 0.0,
            text => text.parse().expect(CHECKED),
        }
    }

    /// Duration; zero without a default and for negative values (see `is_negative`).
    pub(crate) fn duration(&self, flag: &str) -> Duration {
        match self.text(flag) {
            "" => Duration::ZERO,
            text => {
                let nanos = time::Duration::parse(text).expect(CHECKED).nanos();
                Duration::from_nanos(u64::try_from(nanos).unwrap_or_default())
            }
        }
    }

    /// Duration of a flag that only Pintle has; zero without a default.
    pub(crate) fn own_duration(&self, flag: &str) -> Duration {
        match self.text(flag) {
            "" => Duration::ZERO,
            text => pintle_input::duration::parse(text).expect(CHECKED),
        }
    }

    /// Whether the duration is negative.
    pub(crate) fn is_negative(&self, flag: &str) -> bool {
        time::Duration::parse(self.text(flag)).is_ok_and(|duration| duration.nanos() < 0)
    }

    /// IP address; `None` for "".
    pub(crate) fn ip(&self, flag: &str) -> Option<IpAddr> {
        let text = self.text(flag).trim();
        if text.is_empty() { None } else { Some(text.parse().expect(CHECKED)) }
    }

    /// All elements of a list, whose flag may be repeated.
    pub(crate) fn list(&self, flag: &str) -> Vec<String> {
        self.each(flag).flat_map(|text| value::list(text).expect(CHECKED)).collect()
    }

    /// All numbers of a list, whose flag may be repeated.
    pub(crate) fn ints(&self, flag: &str) -> Vec<i32> {
        let texts = self.texts(flag);
        let numbers = texts.iter().flat_map(|text| text.split(','));
        numbers.map(|number| number.trim().parse().expect(CHECKED)).collect()
    }

    /// All pairs `key=value`, in order.
    pub(crate) fn pairs(&self, flag: &str) -> Vec<(String, String)> {
        self.each(flag).flat_map(|text| value::pairs(text).expect(CHECKED)).collect()
    }

    /// All texts of a flag that may be repeated, without those that are empty.
    pub(crate) fn texts(&self, flag: &str) -> Vec<String> {
        self.each(flag).filter(|text| !text.is_empty()).map(str::to_owned).collect()
    }

    /// Certificates for single names of the server, in order.
    pub(crate) fn named_certificates(&self, flag: &str) -> Vec<NamedCertificate> {
        self.texts(flag).iter().map(|text| value::named_certificate(text).expect(CHECKED)).collect()
    }

    /// Feature gates, in order; the last value of each gate wins.
    pub(crate) fn gates(&self, flag: &str) -> Vec<value::Gate> {
        self.each(flag).flat_map(|text| value::gates(text).expect(CHECKED)).collect()
    }

    /// Map of `key=value` pairs; the last value of each key wins.
    pub(crate) fn switches(&self, flag: &str) -> BTreeMap<String, String> {
        self.each(flag).flat_map(value::switches).collect()
    }

    /// Port range, both ends included. An empty value stands for the default.
    pub(crate) fn port_range(&self, flag: &str) -> (u16, u16) {
        let text = match self.text(flag).trim() {
            "" => self.defaults[flag],
            text => text,
        };
        value::port_range(text).expect(CHECKED)
    }

    /// All values on the command line, or else the default.
    fn each(&self, flag: &str) -> impl Iterator<Item = &str> {
        let values = self.values.get(flag).into_iter().flatten().map(String::as_str);
        let default = if self.has(flag) { None } else { self.defaults.get(flag).copied() };
        values.chain(default)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_value_wins_and_lists_are_appended() {
        let values = FlagValues::from_words(&[
            "--secure-port=1",
            "--secure-port=0x10",
            "--authorization-mode=Node,RBAC",
            "--authorization-mode=Webhook",
            "--runtime-config=api/all=false,apps/v1",
            "--runtime-config=api/all=true",
            "--feature-gates=A=true,kube:B=false",
        ])
        .unwrap();

        assert_eq!(values.int("secure-port"), 16);
        assert_eq!(values.list("authorization-mode"), ["Node", "RBAC", "Webhook"]);
        assert_eq!(values.switches("runtime-config").get("api/all").map(String::as_str), Some("true"));
        assert_eq!(values.gates("feature-gates").len(), 2);
    }

    #[test]
    fn flags_have_defaults() {
        let values = FlagValues::from_words(&[]).unwrap();
        assert_eq!(values.duration("request-timeout"), Duration::from_secs(60));
        assert_eq!(values.list("oidc-signing-algs"), ["RS256"]);
        assert_eq!(values.port_range("service-node-port-range"), (30000, 32767));
        assert_eq!(values.ip("bind-address"), Some([0, 0, 0, 0].into()));
        assert!(values.bool("anonymous-auth") && !values.bool("allow-privileged"));
    }

    #[test]
    fn malformed_values_are_errors() {
        let cases = [
            (
                "--secure-port=https",
                "invalid argument \"https\" for \"--secure-port\" flag: expected a whole number",
            ),
            (
                "--request-timeout=60",
                "invalid argument \"60\" for \"--request-timeout\" flag: expected a duration such as 30s or 1h15m",
            ),
            (
                "--bind-address=localhost",
                "invalid argument \"localhost\" for \"--bind-address\" flag: expected an IP address such as \
                 192.0.2.1 or 2001:db8::1",
            ),
            (
                "--profiling=maybe",
                "invalid argument \"maybe\" for \"--profiling\" flag: expected true or false",
            ),
        ];
        for (word, expected) in cases {
            assert_eq!(FlagValues::from_words(&[word]).unwrap_err().to_string(), expected);
        }
    }
}
