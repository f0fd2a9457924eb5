//! The name of an account. Clients choose most of it, so each field is cut to a maximum length.

/// Maximum lengths of the fields, in bytes.
const USER_MAX: usize = 256;
const AGENT_MAX: usize = 160;
const VERB_MAX: usize = 16;
const RESOURCE_MAX: usize = 128;

/// Enough for the keys of usual clients, which then need one allocation.
const USUAL_LENGTH: usize = 256;

/// User of a request whose authentication has failed or not ended.
const UNAUTHENTICATED: &str = "(unauthenticated)";

/// User, user agent, verb and resource, in one string.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Key {
    /// The user comes last, because it is known last.
    text: String,
    verb_start: usize,
    resource_start: usize,
    user_start: usize,
}

impl Key {
    /// Key of a request that is not authenticated yet. The parts of `agent` and `resource` are joined.
    pub fn new(agent: &[&str], verb: &str, resource: &[&str]) -> Key {
        let mut text = String::with_capacity(USUAL_LENGTH);
        let verb_start = append(&mut text, agent, AGENT_MAX);
        let resource_start = append(&mut text, &[verb], VERB_MAX);
        let user_start = append(&mut text, resource, RESOURCE_MAX);
        text.push_str(UNAUTHENTICATED);

        Key { text, verb_start, resource_start, user_start }
    }

    pub(super) fn of_fields([user, agent, verb, resource]: [&str; 4]) -> Key {
        let mut key = Key::new(&[agent], verb, &[resource]);
        key.set_user(user);
        key
    }

    pub(super) fn set_user(&mut self, user: &str) {
        self.text.truncate(self.user_start);
        append(&mut self.text, &[user], USER_MAX);
    }

    /// Frees the spare capacity, for a key that is kept for long.
    pub(super) fn shrink(&mut self) {
        self.text.shrink_to_fit();
    }

    /// User, user agent, verb and resource.
    pub(super) fn fields(&self) -> [&str; 4] {
        [&self.text[self.user_start..], &self.text[..self.verb_start], self.verb(), self.resource()]
    }

    pub(super) fn verb(&self) -> &str {
        &self.text[self.verb_start..self.resource_start]
    }

    fn resource(&self) -> &str {
        &self.text[self.resource_start..self.user_start]
    }
}

/// Appends at most `max` bytes of the parts, and returns the new length.
fn append(text: &mut String, parts: &[&str], max: usize) -> usize {
    let end = text.len() + max;
    for part in parts {
        text.push_str(&part[..part.floor_char_boundary(end - text.len())]);
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_joined_and_the_user_comes_later() {
        let mut key = Key::new(&["kubectl", "/v1"], "get", &["pods", "/", "log"]);
        assert_eq!(key.fields(), ["(unauthenticated)", "kubectl/v1", "get", "pods/log"]);

        key.set_user("alice");
        assert_eq!(key.fields(), ["alice", "kubectl/v1", "get", "pods/log"]);
    }

    #[test]
    fn long_fields_are_cut_between_characters() {
        let long = "€".repeat(1000);
        let key = Key::of_fields([&long, &long, &long, &long]);

        assert_eq!(key.fields().map(str::len), [255, 159, 15, 126]);
    }
}
