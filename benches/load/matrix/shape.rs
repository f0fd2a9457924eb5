//! The shapes of the matrix: what is stored for a cell. Each is expensive in another way.

use super::sample::Sample;
use crate::args::at_least_one;
use clap::ValueEnum;

/// The shapes that the users of [`Shape::ManyUsers`] take in turn.
const COSTLY: [Shape; 5] =
    [Shape::Rules, Shape::ManyValues, Shape::Columns, Shape::Aliases, Shape::LateDefaults];

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Shape {
    /// A ConfigMap with 20,000 keys. All other shapes are custom objects
    BuiltIn,
    /// One string of 1 MB
    Large,
    /// 1 MB in 16,000 small structs
    ManyValues,
    /// 3 KB, which become 1 MB by a default that the CRD gets afterwards
    LateDefaults,
    /// YAML whose aliases make it fifty times as large
    Aliases,
    /// A list that 200 columns search
    Columns,
    /// A list whose validation rule compares each item with each other
    Rules,
    /// Many CRDs of the sizes that operators publish, each with a small object
    ManyCrds,
    /// Many objects of 2 KB, which a webhook converts in 5 ms for each call
    Webhook,
    /// Many users, each with a CRD and a costly shape of its own
    ManyUsers,
}

/// How many there are in the shapes that have many of something.
#[derive(clap::Args, Clone, Copy, Debug)]
pub(super) struct Counts {
    /// Number of CRDs in the shape many-crds
    #[arg(long, value_name = "COUNT", default_value_t = 200, value_parser = at_least_one())]
    crds: usize,
    /// Number of objects in the shape webhook
    #[arg(long, value_name = "COUNT", default_value_t = 2000, value_parser = at_least_one())]
    pub(super) objects: usize,
    /// Number of users in the shape many-users
    #[arg(long, value_name = "COUNT", default_value_t = 20, value_parser = at_least_one())]
    users: usize,
}

impl Shape {
    pub(super) fn is_custom(self) -> bool {
        self != Shape::BuiltIn
    }

    /// One for each resource that the clients use. The numbers of their users start at 0, and have no gaps.
    pub(super) fn samples(self, counts: Counts) -> Vec<Sample> {
        match self {
            Shape::ManyCrds => {
                (0..counts.crds).map(|number| Sample { shape: self, number, user: 0 }).collect()
            }
            Shape::ManyUsers => {
                let users = (0..counts.users).zip(COSTLY.into_iter().cycle());
                users.map(|(user, shape)| Sample { shape, number: user, user }).collect()
            }
            _ => vec![Sample { shape: self, number: 0, user: 0 }],
        }
    }
}
