//! The open requests of one series.
//!
//! Their number is limited, because kube-apiserver allows a connection 100 streams. If requests that hang took them all,
//! the probes would measure the queue of their own client.

/// Most open requests. Three series share a connection with each other, and with a workload.
const OPEN_MAX: usize = 14;
/// The newest requests stay, so that each has some rounds in which to succeed.
const NEWEST: usize = 4;

/// The index of the request to withdraw before another one is sent. `rounds` are those of the open ones, in rising order.
///
/// The oldest stays too, because it shows the slowest response. The others are thinned evenly, so that a server which
/// is only slow still serves requests from all times.
pub(super) fn to_withdraw(rounds: &[usize]) -> Option<usize> {
    if rounds.len() < OPEN_MAX {
        return None;
    }
    (1..rounds.len() - NEWEST).min_by_key(|index| rounds[index + 1] - rounds[index - 1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_that_hang_are_thinned_evenly() {
        let mut rounds = Vec::new();
        for round in 0..200 {
            if let Some(index) = to_withdraw(&rounds) {
                rounds.remove(index);
            }
            rounds.push(round);
        }

        assert_eq!((rounds.len(), rounds[0]), (OPEN_MAX, 0));
        assert!(rounds.ends_with(&[195, 196, 197, 198, 199]), "{rounds:?}");
        assert!(rounds.windows(2).all(|pair| pair[1] - pair[0] <= 50), "{rounds:?}");
    }
}
