//! Sets of field paths as trees. Like structured-merge-diff's fieldpath.Set.

use super::PathElement;
use pintle_meta::Str;
use std::cmp::Ordering;

/// Set of field paths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldSet {
    /// Sorted, without duplicates and empty nodes.
    nodes: Vec<Node>,
}

/// Field that is in the set, or has fields below it that are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) element: PathElement,
    pub(super) member: bool,
    pub(super) children: FieldSet,
}

impl FieldSet {
    /// Empty set.
    pub fn new() -> FieldSet {
        FieldSet::default()
    }

    /// Set of these fields; dots separate the elements of a path.
    pub fn of_names<'a>(paths: impl IntoIterator<Item = &'a str>) -> FieldSet {
        let mut set = FieldSet::new();
        for path in paths {
            let elements: Vec<PathElement> =
                path.split('.').map(|name| PathElement::Field(name.into())).collect();
            set.insert(&elements);
        }
        set
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Number of fields at all levels.
    pub(super) fn len(&self) -> usize {
        self.nodes.iter().map(|node| usize::from(node.member) + node.children.len()).sum()
    }

    /// Adds the field at `path`. The empty path is ignored.
    pub fn insert(&mut self, path: &[PathElement]) {
        let Some((first, rest)) = path.split_first() else { return };
        let index = match self.find(first) {
            Ok(index) => index,
            Err(index) => {
                let node = Node { element: first.clone(), member: false, children: FieldSet::new() };
                self.nodes.insert(index, node);
                index
            }
        };

        let node = &mut self.nodes[index];
        if rest.is_empty() {
            node.member = true;
        } else {
            node.children.insert(rest);
        }
    }

    /// Whether the field at `path` is in the set.
    pub fn contains(&self, path: &[PathElement]) -> bool {
        match path {
            [] => false,
            [last] => self.node(last).is_some_and(|node| node.member),
            [first, rest @ ..] => self.node(first).is_some_and(|node| node.children.contains(rest)),
        }
    }

    /// Fields in either set.
    #[must_use]
    pub fn union(self, other: FieldSet) -> FieldSet {
        if self.is_empty() {
            return other;
        }
        if other.is_empty() {
            return self;
        }

        let mut nodes = Vec::with_capacity(self.nodes.len() + other.nodes.len());
        let mut other_nodes = other.nodes.into_iter().peekable();
        for mut node in self.nodes {
            while let Some(earlier) = other_nodes.next_if(|next| next.element < node.element) {
                nodes.push(earlier);
            }
            if let Some(same) = other_nodes.next_if(|next| next.element == node.element) {
                node.member |= same.member;
                node.children = node.children.union(same.children);
            }
            nodes.push(node);
        }
        nodes.extend(other_nodes);
        FieldSet { nodes }
    }

    /// Fields that are not in `other`.
    #[must_use]
    pub fn difference(self, other: &FieldSet) -> FieldSet {
        self.each_with(other, |node, other_node| {
            node.member &= !other_node.member;
            node.children = std::mem::take(&mut node.children).difference(&other_node.children);
        })
    }

    /// Fields that are neither in `other` nor below one of its fields.
    #[must_use]
    pub fn recursive_difference(self, other: &FieldSet) -> FieldSet {
        self.each_with(other, |node, other_node| {
            node.member &= !other_node.member;
            let children = std::mem::take(&mut node.children);
            if !other_node.member {
                node.children = children.recursive_difference(&other_node.children);
            }
        })
    }

    /// Fields in both sets.
    #[must_use]
    pub fn intersection(&self, other: &FieldSet) -> FieldSet {
        let mut nodes = Vec::new();
        for node in &self.nodes {
            let Some(other_node) = other.node(&node.element) else { continue };
            let member = node.member && other_node.member;
            let children = node.children.intersection(&other_node.children);
            if member || !children.is_empty() {
                nodes.push(Node { element: node.element.clone(), member, children });
            }
        }
        FieldSet { nodes }
    }

    /// Whether all fields are in `other`.
    pub fn is_subset(&self, other: &FieldSet) -> bool {
        self.nodes.iter().enumerate().all(|(index, node)| {
            // The sets are often equal.
            let at_same_index =
                other.nodes.get(index).filter(|other_node| other_node.element == node.element);
            let Some(other_node) = at_same_index.or_else(|| other.node(&node.element)) else { return false };
            (other_node.member || !node.member) && node.children.is_subset(&other_node.children)
        })
    }

    /// Calls `visit` with each path: those that end at a node first.
    pub fn each_path(&self, visit: &mut impl FnMut(&[PathElement])) {
        self.each_below(&mut Vec::new(), visit);
    }

    fn each_below(&self, path: &mut Vec<PathElement>, visit: &mut impl FnMut(&[PathElement])) {
        for node in self.nodes.iter().filter(|node| node.member) {
            path.push(node.element.clone());
            visit(path);
            path.pop();
        }

        for node in self.nodes.iter().filter(|node| !node.children.is_empty()) {
            path.push(node.element.clone());
            node.children.each_below(path, visit);
            path.pop();
        }
    }

    /// Set of `nodes` in any order; equal ones are merged.
    #[inline]
    pub(super) fn of_nodes(mut nodes: Vec<Node>) -> FieldSet {
        if nodes.is_empty() {
            return FieldSet::new();
        }

        nodes.retain(|node| node.member || !node.children.is_empty());
        if !nodes.is_sorted_by(|a, b| a.element < b.element) {
            sort_and_merge(&mut nodes);
        }
        FieldSet { nodes }
    }

    pub(super) fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    pub(super) fn node(&self, element: &PathElement) -> Option<&Node> {
        self.find(element).ok().map(|index| &self.nodes[index])
    }

    /// Names of the struct fields and map keys that are in the set or have fields below them that are.
    pub(super) fn names(&self) -> impl Iterator<Item = &Str> {
        // Field names are sorted before other elements.
        self.nodes.iter().map_while(|node| match &node.element {
            PathElement::Field(name) => Some(name),
            _ => None,
        })
    }

    /// Node of a struct field or map key.
    pub(super) fn named(&self, name: &str) -> Option<&Node> {
        let index = self.nodes.binary_search_by(|node| match &node.element {
            PathElement::Field(field_name) => field_name.as_str().cmp(name),
            _ => Ordering::Greater,
        });
        index.ok().map(|index| &self.nodes[index])
    }

    fn find(&self, element: &PathElement) -> Result<usize, usize> {
        self.nodes.binary_search_by(|node| node.element.cmp(element))
    }

    fn each_with(mut self, other: &FieldSet, change: impl Fn(&mut Node, &Node)) -> FieldSet {
        if other.is_empty() {
            return self;
        }

        self.nodes.retain_mut(|node| {
            if let Some(other_node) = other.node(&node.element) {
                change(node, other_node);
            }
            node.member || !node.children.is_empty()
        });
        self
    }
}

fn sort_and_merge(nodes: &mut Vec<Node>) {
    nodes.sort_by(|a, b| a.element.cmp(&b.element));
    nodes.dedup_by(|later, kept| {
        let is_same = later.element == kept.element;
        if is_same {
            kept.member |= later.member;
            kept.children = std::mem::take(&mut kept.children).union(std::mem::take(&mut later.children));
        }
        is_same
    });
}

impl Node {
    /// A field that is in the set, with nothing below it.
    pub(super) fn member(element: PathElement) -> Node {
        Node { element, member: true, children: FieldSet::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::managed_fields::Comparison;
    use crate::managed_fields::tests::kind;
    use pintle_meta::value::parse;
    use pintle_testkit::json_text;

    #[test]
    fn set_operations() {
        let set = FieldSet::of_names(["a", "a.b", "c.d"]);
        assert_eq!(set.clone().difference(&FieldSet::of_names(["a"])), FieldSet::of_names(["a.b", "c.d"]));
        assert_eq!(set.clone().recursive_difference(&FieldSet::of_names(["a"])), FieldSet::of_names(["c.d"]));
        assert_eq!(FieldSet::of_names(["a", "c.d"]).union(FieldSet::of_names(["a.b"])), set);
        assert!(set.clone().difference(&set).is_empty());

        let other = FieldSet::of_names(["a.b", "c", "x"]);
        assert_eq!(set.intersection(&other), FieldSet::of_names(["a.b"]));
        assert!(set.intersection(&other).is_subset(&set));
        assert!(!set.is_subset(&other));
    }

    #[test]
    fn visits_parents_before_children() {
        let set = FieldSet::of_names(["b", "a.z", "a.b.c", "a"]);
        let mut paths = Vec::new();
        set.each_path(&mut |path| paths.push(path.iter().map(ToString::to_string).collect::<String>()));
        assert_eq!(paths, [".a", ".b", ".a.z", ".a.b.c"]);
    }

    /// A document can have a level for every six bytes, and the memory budget allows little for each.
    #[test]
    fn levels_of_a_comparison_have_little_spare_room() {
        let document = |size: i64| {
            let json = json_text!({"spec": {"items": [{"name": "a", "size": size}]}});
            parse(json.as_bytes()).unwrap()
        };
        let comparison = Comparison::of(&kind(), &document(1), &document(2)).unwrap();

        let mut level = &comparison.modified;
        assert!(!level.is_empty());
        while let [node] = level.nodes() {
            assert!(level.nodes.capacity() <= 4);
            level = &node.children;
        }
    }

    #[test]
    fn sorts_and_merges_nodes() {
        let name = |name: &str| PathElement::Field(name.into());
        let deep = Node { element: name("a"), member: false, children: FieldSet::of_names(["b"]) };
        let nodes = vec![Node::member(name("c")), deep, Node::member(name("a"))];
        assert_eq!(FieldSet::of_nodes(nodes), FieldSet::of_names(["a", "a.b", "c"]));
    }
}
