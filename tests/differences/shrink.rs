//! Removes all requests and values from a case that its difference does not need.

use crate::case::{Case, NAME};
use crate::tree;
use pintle_meta::Value;

/// Smallest case for which `still_differs` holds: no single request or value can be removed from it.
pub(crate) async fn shrink(mut case: Case, mut still_differs: impl AsyncFnMut(&Case) -> bool) -> Case {
    loop {
        let size = case.size();
        remove_steps(&mut case, &mut still_differs).await;
        for index in (0..case.steps.len()).rev() {
            remove_values(&mut case, index, &mut still_differs).await;
        }
        if case.size() == size {
            return case;
        }
    }
}

/// The last step is the one that differs, so it stays.
async fn remove_steps(case: &mut Case, still_differs: &mut impl AsyncFnMut(&Case) -> bool) {
    for index in (0..case.steps.len() - 1).rev() {
        let mut smaller = case.clone();
        smaller.steps.remove(index);
        if still_differs(&smaller).await {
            *case = smaller;
        }
    }
}

async fn remove_values(case: &mut Case, index: usize, still_differs: &mut impl AsyncFnMut(&Case) -> bool) {
    let mut last_removed: Option<tree::Path> = None;
    for path in tree::paths(&case.steps[index].body) {
        if last_removed.as_ref().is_some_and(|removed| path.starts_with(removed)) {
            continue;
        }

        let mut smaller = case.clone();
        let removed = tree::remove(&mut smaller.steps[index].body, &path);
        if removed.is_some_and(|value| !isolates_case(&value)) && still_differs(&smaller).await {
            *case = smaller;
            last_removed = Some(path);
        }
    }
}

/// Names and selectors with the name of the case keep it apart from those that run at the same time.
fn isolates_case(value: &Value) -> bool {
    tree::json(value).contains(NAME)
}
