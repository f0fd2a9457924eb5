//! CEL expressions of an issuer: they map the claims of a token to a user, and are conditions for both.

use pintle_cel::{DeclaredKind, DeclaredObject, DeclaredType, Environment, Program, Type};
use std::sync::{Arc, LazyLock};

/// Compiled expressions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expressions {
    /// User name.
    pub username: Option<Arc<Program>>,
    /// Groups.
    pub groups: Option<Arc<Program>>,
    /// UID.
    pub uid: Option<Arc<Program>>,
    /// Extra attributes with their values.
    pub extra: Vec<(String, Arc<Program>)>,
    /// Conditions for claims.
    pub claim_rules: Vec<Rule>,
    /// Conditions for users.
    pub user_rules: Vec<Rule>,
}

/// Condition for valid tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Expression that must be true.
    pub condition: Arc<Program>,
    /// Message if it is not.
    pub message: String,
}

/// Environment with the variable `claims`.
///
/// Upstream: cel.mustBuildEnvs
static CLAIMS: LazyLock<Environment> =
    LazyLock::new(|| Environment::kubernetes().with_variable("claims", Type::map(Type::String, Type::Any)));

/// Environment with the variable `user`.
///
/// Upstream: cel.buildUserType
static USER: LazyLock<Environment> = LazyLock::new(|| {
    let text = || DeclaredType::from(DeclaredKind::String);
    let list = || DeclaredType::from(DeclaredKind::List(text().into(), Default::default()));
    let fields = [
        ("username".into(), text()),
        ("uid".into(), text()),
        ("groups".into(), list()),
        ("extra".into(), DeclaredKind::Map(list().into()).into()),
    ];
    let user = DeclaredKind::Object(DeclaredObject::new("kubernetes.UserInfo", fields).into());
    Environment::kubernetes().with_variable("user", DeclaredType::from(user).ty())
});

/// Compiles an expression on claims.
///
/// # Errors
/// kube-apiserver's text.
pub(super) fn mapping(text: &str) -> Result<Arc<Program>, String> {
    compile(&CLAIMS, text)
}

/// Compiles a condition for claims.
///
/// # Errors
/// kube-apiserver's text.
pub(super) fn claim_rule(text: &str, message: &str) -> Result<Rule, String> {
    rule(&CLAIMS, text, message)
}

/// Compiles a condition for users.
///
/// # Errors
/// kube-apiserver's text.
pub(super) fn user_rule(text: &str, message: &str) -> Result<Rule, String> {
    rule(&USER, text, message)
}

fn rule(environment: &Environment, text: &str, message: &str) -> Result<Rule, String> {
    let condition = compile(environment, text)?;
    if *condition.ty() != Type::Bool {
        return Err("must evaluate to bool".to_owned());
    }
    Ok(Rule { condition, message: message.to_owned() })
}

fn compile(environment: &Environment, text: &str) -> Result<Arc<Program>, String> {
    environment.compile(text).map(Arc::new).map_err(|error| format!("compilation failed: {error}"))
}

impl Expressions {
    /// Whether addresses in `claims.email` become user names without a look at `claims.email_verified`. Such an address may
    /// belong to somebody else.
    pub(super) fn trusts_any_email(&self) -> bool {
        let Some(username) = &self.username else { return false };
        let rules = self.claim_rules.iter().map(|rule| &rule.condition);
        let mut others = self.extra.iter().map(|(_, values)| values).chain(rules).chain([username]);
        username.selects("claims", "email")
            && !others.any(|program| program.selects("claims", "email_verified"))
    }
}
