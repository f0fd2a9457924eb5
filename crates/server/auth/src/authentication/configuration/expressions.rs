//! CEL expressions of an issuer: they map the claims of a token to a user, and are conditions for both.

use pintle_cel::{CompileError, DeclaredKind, DeclaredObject, DeclaredType, Environment, Program, Type};
use std::sync::{Arc, LazyLock};

/// Compiled expressions of one entry of `jwt`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expressions {
    /// Must return a string that is not empty.
    pub username: Option<Arc<Program>>,
    /// May return a string, a list of strings or null.
    pub groups: Option<Arc<Program>>,
    /// Must return a string.
    pub uid: Option<Arc<Program>>,
    /// `claimMappings.extra`.
    pub extra: Vec<ExtraMapping>,
    /// `claimValidationRules`, on the variable `claims`.
    pub claim_rules: Vec<Rule>,
    /// `userValidationRules`, on the variable `user`.
    pub user_rules: Vec<Rule>,
}

/// Extra attribute of a user, computed from claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExtraMapping {
    /// Domain-prefixed path in lower case.
    pub key: String,
    /// May return a string, a list of strings or null.
    pub values: Arc<Program>,
}

/// Condition for valid tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Expression that must be true.
    pub condition: Arc<Program>,
    /// Added to the error if the condition is false.
    pub message: String,
}

/// Expression that can't be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExpressionError {
    #[error("compilation failed: {0}")]
    Compile(#[from] CompileError),
    #[error("must evaluate to bool")]
    NotBool,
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

/// Compiles an expression on claims, whose result may have any type.
pub(super) fn compile_mapping(text: &str) -> Result<Arc<Program>, ExpressionError> {
    Ok(Arc::new(CLAIMS.compile(text)?))
}

pub(super) fn compile_claim_rule(text: &str, message: &str) -> Result<Rule, ExpressionError> {
    compile_rule(&CLAIMS, text, message)
}

pub(super) fn compile_user_rule(text: &str, message: &str) -> Result<Rule, ExpressionError> {
    compile_rule(&USER, text, message)
}

fn compile_rule(environment: &Environment, text: &str, message: &str) -> Result<Rule, ExpressionError> {
    let condition = environment.compile(text)?;
    if *condition.ty() != Type::Bool {
        return Err(ExpressionError::NotBool);
    }

    Ok(Rule { condition: Arc::new(condition), message: message.to_owned() })
}

impl Expressions {
    /// Whether addresses in `claims.email` become user names without a check of `claims.email_verified`. Such
    /// an address may belong to somebody else.
    pub(super) fn trusts_any_email(&self) -> bool {
        let Some(username) = &self.username else { return false };
        if !username.selects("claims", "email") {
            return false;
        }

        let extra = self.extra.iter().map(|mapping| &mapping.values);
        let rules = self.claim_rules.iter().map(|rule| &rule.condition);
        let mut programs = extra.chain(rules).chain([username]);
        !programs.any(|program| program.selects("claims", "email_verified"))
    }
}
