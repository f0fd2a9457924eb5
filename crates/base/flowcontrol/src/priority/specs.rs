//! What flow control needs of FlowSchemas and PriorityLevelConfigurations, and the seats that follow from them.

use super::Rule;
use std::collections::BTreeSet;

/// Name of the mandatory FlowSchema and level for administrators. No other level is exempt.
pub const EXEMPT: &str = "exempt";
/// Name of the mandatory FlowSchema and level for the requests that no other matches.
pub const CATCH_ALL: &str = "catch-all";

pub(super) const MASTERS: &str = "system:masters";

/// FlowSchema.
#[derive(Clone, Debug, Default)]
pub struct SchemaSpec {
    /// Name of the object.
    pub name: String,
    /// UID of the object.
    pub uid: String,
    /// Name of its priority level.
    pub level: String,
    /// `matchingPrecedence`: the lowest comes first.
    pub precedence: u32,
    /// What tells its flows apart; `None` if it has one flow.
    pub distinguisher: Option<Distinguisher>,
    /// It matches a request if one of these does.
    pub rules: Vec<Rule>,
}

/// `distinguisherMethod` of a FlowSchema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distinguisher {
    /// A flow for each user.
    ByUser,
    /// A flow for each namespace.
    ByNamespace,
}

/// PriorityLevelConfiguration.
#[derive(Clone, Debug, Default)]
pub struct LevelSpec {
    /// Name of the object.
    pub name: String,
    /// UID of the object.
    pub uid: String,
    /// `nominalConcurrencyShares`.
    pub shares: u32,
    /// `lendablePercent`.
    pub lendable_percent: u32,
    /// `borrowingLimitPercent`; `None` for no limit.
    pub borrowing_limit_percent: Option<u32>,
    /// `None` if requests without a seat are rejected.
    pub queuing: Option<Queuing>,
}

/// Queues of a level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Queuing {
    /// Number of queues.
    pub queues: u32,
    /// Number of queues that one flow can use.
    pub hand_size: u32,
    /// Maximum number of requests that wait in one queue.
    pub length_limit: u32,
}

/// Seats of a level.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// Its share of all seats.
    pub nominal: u32,
    /// What it never lends.
    pub lower: u32,
    /// `nominal`, and what it may borrow.
    pub upper: u32,
    /// Whether `upper` comes from a borrowing limit.
    pub has_borrowing_limit: bool,
}

impl LevelSpec {
    /// Seats of this level if all levels together have `seats` and `all_shares`.
    ///
    /// Upstream: flowcontrol.cfgMeal.finishQueueSetReconfigsLocked
    pub(super) fn limits(&self, seats: u32, all_shares: u64) -> Limits {
        let nominal = saturated((u64::from(seats) * u64::from(self.shares)).div_ceil(all_shares.max(1)));
        let percent_of = |percent: u32| saturated((u64::from(nominal) * u64::from(percent) + 50) / 100);

        Limits {
            nominal,
            lower: nominal.saturating_sub(percent_of(self.lendable_percent)),
            upper: nominal.saturating_add(self.borrowing_limit_percent.map_or(seats, percent_of)),
            has_borrowing_limit: self.borrowing_limit_percent.is_some(),
        }
    }
}

fn saturated(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// Removes the FlowSchemas whose level does not exist, puts the others in the order of matching, and adds the
/// mandatory objects that are missing. These have no UID.
///
/// Upstream: flowcontrol.configController.lockAndDigestConfigObjects
pub(super) fn complete(levels: &mut Vec<LevelSpec>, schemas: &mut Vec<SchemaSpec>) {
    let existing: BTreeSet<String> = levels.iter().map(|level| level.name.clone()).collect();
    schemas.retain(|schema| existing.contains(&schema.level));
    schemas.sort_by(|a, b| (a.precedence, &a.name).cmp(&(b.precedence, &b.name)));

    for (name, shares) in [(EXEMPT, 0), (CATCH_ALL, 5)] {
        if !existing.contains(name) {
            levels.push(LevelSpec { name: name.to_owned(), shares, ..LevelSpec::default() });
        }
    }

    if !schemas.iter().any(|schema| schema.name == EXEMPT) {
        schemas.insert(0, mandatory_schema(EXEMPT, &[MASTERS]));
    }
    if !schemas.iter().any(|schema| schema.name == CATCH_ALL) {
        let schema = mandatory_schema(CATCH_ALL, &["system:authenticated", "system:unauthenticated"]);
        schemas.push(SchemaSpec { distinguisher: Some(Distinguisher::ByUser), ..schema });
    }
}

fn mandatory_schema(name: &str, groups: &[&str]) -> SchemaSpec {
    SchemaSpec {
        name: name.to_owned(),
        level: name.to_owned(),
        rules: vec![Rule::everything_of(groups)],
        ..SchemaSpec::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_rounded_as_in_kube_apiserver() {
        let level = LevelSpec { shares: 20, lendable_percent: 50, ..LevelSpec::default() };
        let expected = Limits { nominal: 49, lower: 24, upper: 649, has_borrowing_limit: false };
        assert_eq!(level.limits(600, 245), expected);

        let level = LevelSpec { borrowing_limit_percent: Some(50), ..level };
        assert_eq!(level.limits(600, 245), Limits { upper: 74, has_borrowing_limit: true, ..expected });
    }

    #[test]
    fn largest_numbers_do_not_overflow() {
        let level =
            LevelSpec { shares: u32::MAX, borrowing_limit_percent: Some(u32::MAX), ..LevelSpec::default() };
        assert_eq!(level.limits(u32::MAX, u32::MAX.into()).upper, u32::MAX);
    }
}
