//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy: policies and bindings in compiled form, and which
//! of them apply to a request with which parameters.

mod mutating;
mod params;
mod validating;

pub(super) use mutating::mutate;
pub(super) use validating::validate;

use super::configurations::{BindingCandidate, MatchResources, PolicyCandidate};
use super::context::{AdmissionContext, VersionedAttributes};
use super::expression::{CompileError, Expression, Inputs};
use super::metrics::ConditionMetrics;
use crate::AdmissionRequest;
use params::{Param, ParamEndpoint, ParamError, ParamKind, ParamRef};
use pintle_catalog::admission_expressions::{Compiler, Purpose, type_of_kind};
use pintle_cel::Type;
use pintle_context::{Step, Verdict};
use pintle_meta::{GroupVersionKind, Object, Status, Str, Value};
use pintle_resources::{ResourceEndpoint, ServedResources};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Cost from which an evaluation takes so long that other requests get the thread afterwards.
const YIELD_COST: u64 = 10_000;

/// Policy of either kind.
#[derive(Debug)]
pub(super) struct Policy {
    name: Str,
    pub(super) constraints: MatchResources,
    ignores_failures: bool,
    param_kind: Option<ParamKind>,
    conditions: Vec<Expression>,
    condition_metrics: ConditionMetrics,
    variables: Vec<(Str, Expression)>,
    validations: Vec<validating::Validation>,
    annotations: Vec<AuditAnnotation>,
    mutations: Vec<Mutation>,
    is_reinvocable: bool,
}

#[derive(Debug)]
struct AuditAnnotation {
    /// With the name of the policy as its prefix.
    key: Str,
    value: Expression,
}

#[derive(Debug)]
struct Mutation {
    /// JSONPatch or ApplyConfiguration.
    purpose: Purpose,
    expression: Expression,
}

/// Binding of either kind.
#[derive(Debug)]
pub(super) struct Binding {
    pub(super) name: Str,
    pub(super) policy: Str,
    pub(super) resources: MatchResources,
    param_ref: Option<ParamRef>,
    /// `validationActions`
    actions: Value,
}

/// Policy that applies to a request. Until its turn comes, its parameter is a [`Param`].
struct Invocation<'a, P = Arc<Value>> {
    policy: &'a Policy,
    binding: &'a Binding,
    /// The version that its rules match.
    endpoint: &'a ResourceEndpoint,
    params: Option<P>,
}

/// The `paramKind` of a policy, and the resource that serves it now.
struct ParamSource<'a> {
    kind: &'a ParamKind,
    endpoint: ParamEndpoint,
}

/// Error that is not that of an expression.
struct ConfigurationError<'a> {
    policy: &'a Policy,
    binding: Option<&'a Binding>,
    why: String,
}

impl Policy {
    fn verdict_on_failure(&self) -> Verdict {
        if self.ignores_failures { Verdict::FailedOpen } else { Verdict::Rejected }
    }

    pub(super) fn new(policy: &Value) -> Policy {
        let spec = &policy["spec"];
        let param_kind = ParamKind::new(&spec["paramKind"]);
        let mut compiler = Compiler::new(param_kind.is_some()).with_variables();

        // First, because all other expressions may read them.
        let mut variables = Vec::new();
        for variable in spec.items_at(&["variables"]) {
            let name = variable.text_at(&["name"]);
            let program = compiler.add_variable(name, variable.text_at(&["expression"]));
            variables.push((name.into(), Expression(program)));
        }

        let validation = |validation: &Value| validating::Validation::new(&compiler, validation);
        let annotation = |annotation: &Value| AuditAnnotation {
            key: format!("{}/{}", policy.name(), annotation.text_at(&["key"])).into(),
            value: Expression::new(&compiler, annotation.text_at(&["valueExpression"]), Purpose::AuditValue),
        };
        let mutation = |mutation: &Value| {
            let (purpose, field) = match mutation.text_at(&["patchType"]) {
                "JSONPatch" => (Purpose::JsonPatch, "jsonPatch"),
                _ => (Purpose::ApplyConfiguration, "applyConfiguration"),
            };
            let expression = Expression::new(&compiler, mutation.text_at(&[field, "expression"]), purpose);
            Mutation { purpose, expression }
        };

        Policy {
            name: policy.name().into(),
            constraints: MatchResources::new(&spec["matchConstraints"]),
            ignores_failures: spec.text_at(&["failurePolicy"]) == "Ignore",
            param_kind,
            conditions: Expression::conditions(&compiler, spec),
            condition_metrics: ConditionMetrics::of_policy(policy.name()),
            variables,
            validations: spec.items_at(&["validations"]).iter().map(validation).collect(),
            annotations: spec.items_at(&["auditAnnotations"]).iter().map(annotation).collect(),
            mutations: spec.items_at(&["mutations"]).iter().map(mutation).collect(),
            is_reinvocable: spec.text_at(&["reinvocationPolicy"]) == "IfNeeded",
        }
    }

    pub(super) fn compile_errors(&self) -> Vec<CompileError> {
        let mut errors = Expression::condition_errors(&self.conditions, "spec");
        for (at, (_, variable)) in self.variables.iter().enumerate() {
            errors.extend(variable.error(format_args!("spec.variables[{at}].expression")));
        }

        for (at, validation) in self.validations.iter().enumerate() {
            errors.extend(validation.expression.error(format_args!("spec.validations[{at}].expression")));
            if let Some(message) = &validation.message_expression {
                errors.extend(message.error(format_args!("spec.validations[{at}].messageExpression")));
            }
        }
        for (at, annotation) in self.annotations.iter().enumerate() {
            errors
                .extend(annotation.value.error(format_args!("spec.auditAnnotations[{at}].valueExpression")));
        }

        for (at, mutation) in self.mutations.iter().enumerate() {
            errors.extend(mutation.expression.error(format_args!("spec.mutations[{at}]")));
        }
        errors
    }
}

impl Binding {
    pub(super) fn new(binding: &Value) -> Binding {
        let spec = &binding["spec"];
        Binding {
            name: binding.name().into(),
            policy: spec.text_at(&["policyName"]).into(),
            resources: MatchResources::new(&spec["matchResources"]),
            param_ref: ParamRef::new(&spec["paramRef"]),
            actions: spec["validationActions"].clone(),
        }
    }
}

impl<'a> Invocation<'a, Param<'a>> {
    /// The invocation with the object of its parameter.
    ///
    /// # Errors
    /// If a deferred object can't be read. That fails the request with any `failurePolicy`: the object was readable
    /// a moment ago, and might have denied it.
    async fn load(&self, context: &AdmissionContext<'_>) -> Result<Invocation<'a>, Status> {
        let params = match &self.params {
            Some(param) => Some(param.object(context).await?),
            None => None,
        };
        Ok(Invocation { policy: self.policy, binding: self.binding, endpoint: self.endpoint, params })
    }
}

impl Invocation<'_> {
    /// Begins its step in the trace of a request.
    fn step<'a>(&self, request: &AdmissionRequest<'a>, stage: &'static str) -> Step<'a> {
        request
            .trace
            .step(stage, format_args!("policy {} with binding {}", self.policy.name, self.binding.name))
    }

    /// # Errors
    /// If the namespace of the request can't be read.
    fn inputs<'a>(
        &'a self,
        context: &'a AdmissionContext<'a>,
        versioned: &'a VersionedAttributes,
    ) -> Result<Inputs<'a>, Status> {
        Ok(Inputs {
            params: self.params.as_deref().unwrap_or(&Value::Null),
            namespace: context.namespace_object().map_err(Status::clone)?.unwrap_or(&Value::Null),
            variables: &self.policy.variables,
            ..Inputs::new(context, versioned)
        })
    }

    fn error(&self, why: String) -> ConfigurationError<'_> {
        ConfigurationError { policy: self.policy, binding: Some(self.binding), why }
    }
}

impl ConfigurationError<'_> {
    /// Records it as a step of a trace.
    fn trace(&self, request: &AdmissionRequest<'_>, stage: &'static str) {
        let mut step = request.trace.report(stage, format_args!("policy {}", self.policy.name));
        step.fault(self.policy.verdict_on_failure(), &self.why);
    }

    fn message(&self) -> String {
        let what = if self.binding.is_some() { "binding" } else { "policy" };
        format!("failed to configure {what}: {}", self.why)
    }
}

/// The invocations for a request in order, one for each policy, binding and parameter object.
///
/// Upstream: generic.policyDispatcher
///
/// # Errors
/// 503 if a `paramKind` may be that of a CRD or APIService that is not loaded yet. `failurePolicy: Ignore` would skip
/// the policy.
async fn invocations<'a>(
    candidates: &'a [PolicyCandidate],
    context: &AdmissionContext<'_>,
) -> Result<Vec<Result<Invocation<'a, Param<'a>>, ConfigurationError<'a>>>, Status> {
    let mut found = Vec::with_capacity(candidates.len());
    for PolicyCandidate { policy, matcher, bindings } in candidates {
        let error = |binding, why| Err(ConfigurationError { policy, binding, why });
        let endpoint = match matcher.matches(context) {
            Ok(Some(endpoint)) => endpoint,
            Ok(None) => continue,
            Err(status) => {
                found.push(error(None, status.message));
                continue;
            }
        };

        let param_source = match &policy.param_kind {
            None => None,
            Some(kind) => match kind.endpoint(context) {
                Ok(endpoint) => Some(ParamSource { kind, endpoint }),
                Err(why @ ParamError::NotLoaded(_)) => {
                    return Err(Status::service_unavailable(why.to_string()).retry_after(1));
                }
                Err(why) => {
                    found.push(error(None, why.to_string()));
                    continue;
                }
            },
        };

        for BindingCandidate { binding, matcher } in bindings {
            match matcher.matches(context) {
                Ok(Some(_)) => {}
                Ok(None) => continue,
                Err(status) => {
                    found.push(error(Some(binding), status.message));
                    continue;
                }
            }

            let invocation = |params| Ok(Invocation { policy, binding, endpoint, params });
            if let Some(source) = &param_source
                && let Some(reference) = &binding.param_ref
            {
                match Box::pin(source.kind.collect(&source.endpoint, reference, context)).await {
                    Ok(all) => found.extend(all.into_iter().map(Some).map(invocation)),
                    Err(why) => found.push(error(Some(binding), why.to_string())),
                }
            } else {
                found.push(invocation(None));
            }
        }
    }
    Ok(found)
}

/// Lets other requests, and the deadline of this one, have their turn after an expensive evaluation.
async fn yield_after(cost: u64) {
    if cost >= YIELD_COST {
        tokio::task::yield_now().await;
    }
}

/// Number of kinds of one rule after which no more are checked.
const KINDS_MAX: usize = 10;

/// The `expressionWarnings` of a ValidatingAdmissionPolicy, whose types are checked against the kinds that it matches.
/// The check only finds warnings for the status.
///
/// Upstream: validating.TypeChecker
pub fn type_warnings(policy: &Value, served: &ServedResources) -> Vec<Value> {
    let spec = &policy["spec"];
    let type_of =
        |endpoint: &ResourceEndpoint| type_of_kind(&endpoint.version().kind.kind, &endpoint.version().schema);
    let params = ParamKind::read(&spec["paramKind"])
        .map(|kind| served.of_kind(&kind).as_ref().map_or(Type::Dyn, type_of));

    let compiler_of_kind = |endpoint: &ResourceEndpoint| {
        let mut compiler = Compiler::typed(type_of(endpoint), params.clone()).with_variables();
        for variable in spec.items_at(&["variables"]) {
            // As in kube-apiserver, a variable with errors is not reported, and has a dynamic type.
            _ = compiler.add_variable(variable.text_at(&["name"]), variable.text_at(&["expression"]));
        }
        (endpoint.version().kind.clone(), compiler)
    };
    let compilers: Vec<_> = matched(spec, served).values().map(compiler_of_kind).collect();

    let mut warnings = Vec::new();
    for (at, validation) in spec.items_at(&["validations"]).iter().enumerate() {
        for field in ["expression", "messageExpression"] {
            let Some(text) = validation[field].as_str().filter(|text| !text.is_empty()) else { continue };
            let describe = |(kind, compiler): &(GroupVersionKind, Compiler)| {
                let errors = compiler.type_errors(text)?;
                Some(format!("{kind}: {errors}\n"))
            };
            let errors: Vec<String> = compilers.iter().filter_map(describe).collect();
            if errors.is_empty() {
                continue;
            }

            warnings.push(Value::from([
                ("fieldRef", format!("spec.validations[{at}].{field}").into()),
                ("warning", errors.join("\n").into()),
            ]));
        }
    }
    warnings
}

/// Resources that the rules name without wildcards, by group, version and kind.
fn matched<'a>(spec: &'a Value, served: &'a ServedResources) -> BTreeMap<[&'a str; 3], ResourceEndpoint> {
    let mut found = BTreeMap::new();
    for rule in spec.items_at(&["matchConstraints", "resourceRules"]) {
        let of_rule = named_by_rule(rule, served);
        let has_reached_limit = of_rule.len() >= KINDS_MAX;
        found.extend(of_rule.into_iter().take(KINDS_MAX));
        if has_reached_limit {
            break;
        }
    }
    found
}

fn named_by_rule<'a>(rule: &Value, served: &'a ServedResources) -> BTreeMap<[&'a str; 3], ResourceEndpoint> {
    let rule_lists = |field: &str, name: &str| rule.texts_at(&[field]).any(|listed| listed == name);

    let mut found = BTreeMap::new();
    for group in served.groups().filter(|group| rule_lists("apiGroups", &group.name)) {
        for version in group.versions.iter().filter(|version| rule_lists("apiVersions", &version.version)) {
            for (resource, version_index) in &version.resources {
                if rule_lists("resources", &resource.names.plural) {
                    let key = [group.name.as_str(), version.version.as_str(), resource.names.kind.as_str()];
                    found.insert(key, ResourceEndpoint::new(Arc::clone(resource), *version_index));
                }
            }
        }
    }
    found
}
