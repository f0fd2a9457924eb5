//! Checks requests and limits against one item of a LimitRange, with kube-apiserver's messages.

use crate::plugins::amounts::Amounts;
use pintle_catalog::amounts::quantities;
use pintle_meta::{Quantity, Str, Value};
use std::collections::BTreeMap;

/// Largest value that is compared in milli-units.
const MILLI_MAX: i64 = i64::MAX / 1000;

/// Item of a LimitRange.
#[derive(Debug)]
pub(super) struct Constraint<'a> {
    /// `Container`, `Pod` or `PersistentVolumeClaim`.
    limit_type: &'a str,
    min: BTreeMap<Str, Quantity>,
    max: BTreeMap<Str, Quantity>,
    ratio: BTreeMap<Str, Quantity>,
}

impl<'a> Constraint<'a> {
    pub(super) fn of(limit: &'a Value) -> Constraint<'a> {
        Constraint {
            limit_type: limit.text_at(&["type"]),
            min: quantities(&limit["min"]),
            max: quantities(&limit["max"]),
            ratio: quantities(&limit["maxLimitRequestRatio"]),
        }
    }

    /// Adds a message to `problems` for each request or limit that violates the item.
    pub(super) fn check(&self, amounts: &Amounts, problems: &mut Vec<String>) {
        let Amounts { requests, limits } = amounts;
        for (name, min) in &self.min {
            problems.extend(self.below(name, min, requests.get(name), limits.get(name)));
        }
        for (name, max) in &self.max {
            problems.extend(self.above(name, max, requests.get(name), limits.get(name)));
        }
        for (name, max) in &self.ratio {
            problems.extend(self.ratio_above(name, max, requests.get(name), limits.get(name)));
        }
    }

    /// As [`Constraint::check`], for PersistentVolumeClaims: they have no limits, so `max` applies to
    /// requests.
    pub(super) fn check_requests(&self, amounts: &Amounts, problems: &mut Vec<String>) {
        for (name, min) in &self.min {
            problems.extend(self.below(name, min, amounts.requests.get(name), None));
        }

        for (name, max) in &self.max {
            let bound = self.bound("maximum", name, max);
            let Some(request) = amounts.requests.get(name) else {
                problems.push(format!("{bound}.  No request is specified"));
                continue;
            };

            let [requested, most] = comparable([request, max]);
            if requested > most {
                problems.push(format!("{bound}, but request is {request}"));
            }
        }
    }

    fn bound(&self, which: &str, name: &str, bound: &Quantity) -> String {
        format!("{which} {name} usage per {} is {bound}", self.limit_type)
    }

    fn below(
        &self,
        name: &str,
        min: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let bound = || self.bound("minimum", name, min);
        let Some(request) = request else { return Some(format!("{}.  No request is specified", bound())) };

        let zero = Quantity::default();
        let [requested, limited, least] = comparable([request, limit.unwrap_or(&zero), min]);
        if requested < least {
            return Some(format!("{}, but request is {request}", bound()));
        }
        if let Some(limit) = limit
            && limited < least
        {
            return Some(format!("{}, but limit is {limit}", bound()));
        }
        None
    }

    fn above(
        &self,
        name: &str,
        max: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let bound = || self.bound("maximum", name, max);
        let Some(limit) = limit else { return Some(format!("{}.  No limit is specified", bound())) };

        let zero = Quantity::default();
        let [requested, limited, most] = comparable([request.unwrap_or(&zero), limit, max]);
        if limited > most {
            return Some(format!("{}, but limit is {limit}", bound()));
        }
        if let Some(request) = request
            && requested > most
        {
            return Some(format!("{}, but request is {request}", bound()));
        }
        None
    }

    fn ratio_above(
        &self,
        name: &str,
        max: &Quantity,
        request: Option<&Quantity>,
        limit: Option<&Quantity>,
    ) -> Option<String> {
        let zero = Quantity::default();
        let [requested, limited, _] = comparable([request.unwrap_or(&zero), limit.unwrap_or(&zero), max]);

        let why = if requested == 0 {
            "no request is specified or request is 0".to_owned()
        } else if limited == 0 {
            "no limit is specified or limit is 0".to_owned()
        } else {
            let ratio = limited as f64 / requested as f64;
            // In milli-units, as in kube-apiserver: its rounding decides when the ratio is close to the
            // maximum.
            let exceeds = match max.value() {
                whole if whole > MILLI_MAX => ratio > whole as f64,
                _ => ratio * 1000.0 > max.milli_value() as f64,
            };
            if !exceeds {
                return None;
            }
            format!("provided ratio is {ratio:.6}")
        };
        Some(format!("{name} max limit to request ratio per {} is {max}, but {why}", self.limit_type))
    }
}

/// Quantities as integers of one unit: milli-units, or whole units if one of them is too large for that.
fn comparable<const N: usize>(amounts: [&Quantity; N]) -> [i64; N] {
    let whole = amounts.map(Quantity::value);
    if whole.iter().all(|amount| *amount <= MILLI_MAX) { amounts.map(Quantity::milli_value) } else { whole }
}
