//! `--tracing-config-file`: a TracingConfiguration.

use super::OptionErrors;
use crate::flags::FlagValues;
use crate::flags::variables::Environment;
use crate::span_export::{CollectorAddress, SpanExportOptions, choose_collector, resource_attributes};
use pintle_config::ConfigurationKind;
use pintle_meta::Value;
use pintle_meta::field::{FieldError, aggregate};
use pintle_schema::yaml;

const FLAG: &str = "tracing-config-file";
/// Attribute `service.name`, as in kube-apiserver.
const SERVICE: &str = "apiserver";
const MILLION: i64 = 1_000_000;
const CONFIGURATION: ConfigurationKind = ConfigurationKind {
    group: "apiserver.config.k8s.io",
    versions: &["v1", "v1beta1", "v1alpha1"],
    kind: "TracingConfiguration",
};

/// Reads the file; `None` if there is none, or the environment rules the export out.
pub(super) fn read(
    flags: &FlagValues,
    errors: &mut OptionErrors,
    warnings: &mut Vec<String>,
) -> Option<SpanExportOptions> {
    let path = flags.path(FLAG)?;
    let text = std::fs::read(&path).map_err(|error| error.to_string());
    if let Ok(text) = &text
        && let Some(warning) = yaml::first_document(text).ok().and_then(|first| first.warning)
    {
        warnings.push(format!("--{FLAG}: {}: {warning}", path.display()));
    }

    match text.and_then(|text| parse(&text, &Environment::of_process())) {
        Ok(options) => options,
        Err(error) => {
            errors.add(format!("--{FLAG}: {}: {error}", path.display()));
            None
        }
    }
}

/// Upstream: v1.ValidateTracingConfiguration
fn parse(text: &[u8], environment: &Environment) -> Result<Option<SpanExportOptions>, String> {
    let configuration = CONFIGURATION.decode(text)?;
    let mut errors = Vec::new();

    let rate = configuration.get("samplingRatePerMillion").unwrap_or(&Value::Null);
    let per_million = rate.as_int().unwrap_or_default();
    let mut invalid =
        |field: &str, value: &Value, detail: &str| errors.push(FieldError::invalid(field, value, detail));
    if per_million < 0 {
        invalid("samplingRatePerMillion", rate, "sampling rate must be positive");
    }
    if per_million > MILLION {
        let detail = "sampling rate per million must be less than or equal to one million";
        invalid("samplingRatePerMillion", rate, detail);
    }

    let endpoint = configuration.get("endpoint").unwrap_or(&Value::Null);
    let collector =
        endpoint.as_str().filter(|text| !text.is_empty()).map(CollectorAddress::parse).transpose();
    match (collector, u32::try_from(per_million)) {
        (Ok(configured), Ok(sampling_rate)) if errors.is_empty() => {
            Ok(choose_collector(configured, environment).map(|collector| SpanExportOptions {
                collector,
                service_name: SERVICE.to_owned(),
                instance_id: String::new(),
                attributes: resource_attributes(environment),
                sampling_rate,
            }))
        }
        (collector, _) => {
            errors.extend(collector.err().map(|detail| FieldError::invalid("endpoint", endpoint, detail)));
            Err(aggregate(errors))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(version: &str, fields: &str) -> Result<SpanExportOptions, String> {
        let head = format!("apiVersion: apiserver.config.k8s.io/{version}\nkind: TracingConfiguration\n");
        parse(format!("{head}{fields}").as_bytes(), &Environment::default()).map(Option::unwrap)
    }

    #[test]
    fn all_versions_are_read_and_fields_have_defaults() {
        for version in ["v1alpha1", "v1beta1", "v1"] {
            let options = parsed(version, "endpoint: collector:4317\nsamplingRatePerMillion: 100").unwrap();
            assert_eq!(options.collector, CollectorAddress::parse("collector:4317").unwrap());
            assert_eq!((options.sampling_rate, options.service_name.as_str()), (100, "apiserver"));
        }

        let options = parsed("v1", "").unwrap();
        assert_eq!(options.sampling_rate, 0);
        assert_eq!(options.collector, CollectorAddress::parse("localhost:4317").unwrap());
    }

    #[test]
    fn errors_name_the_field() {
        for (fields, error) in [
            (
                "samplingRatePerMillion: -1",
                "samplingRatePerMillion: Invalid value: -1: sampling rate must be positive",
            ),
            (
                "samplingRatePerMillion: 1000001",
                "samplingRatePerMillion: Invalid value: 1000001: sampling rate per million must be less than or equal to one million",
            ),
            (
                "endpoint: http://collector:4317",
                "endpoint: Invalid value: \"http://collector:4317\": unsupported scheme: http.  Options are none, dns, or unix",
            ),
            ("endPoint: a", "strict decoding error: unknown field \"endPoint\""),
        ] {
            assert_eq!(parsed("v1", fields).unwrap_err(), error);
        }
        assert_eq!(
            parsed("v2", "").unwrap_err(),
            "no kind \"TracingConfiguration\" is registered for version \"apiserver.config.k8s.io/v2\""
        );
    }
}
