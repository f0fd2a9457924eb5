use super::*;

fn numbered(range: impl Iterator<Item = i64>) -> Map {
    range.map(|n| (Str::from(format!("k{n}")), Value::Int(n))).collect()
}

#[test]
fn small_maps_keep_their_order_and_large_ones_are_sorted() {
    let small = numbered([3, 1, 2].into_iter());
    assert_eq!(small.keys().map(Str::as_str).collect::<Vec<_>>(), ["k3", "k1", "k2"]);

    let mut growing = Map::new();
    for n in (0..200).rev() {
        growing.insert(format!("k{n:03}"), n);
        *growing.entry(&format!("k{n:03}")) = Value::Int(n + 1);
    }
    assert!(growing.keys().is_sorted());
    assert!((0..200).all(|n| growing.get(&format!("k{n:03}")) == Some(&Value::Int(n + 1))));
}

#[test]
fn the_last_of_equal_keys_counts_at_the_position_of_the_first() {
    for extra in [0, 20, 40] {
        let mut entries =
            vec![("a".into(), Value::Int(1)), ("b".into(), Value::Int(2)), ("a".into(), Value::Int(3))];
        entries.extend((0..extra).map(|n| (Str::from(format!("x{n}")), Value::Null)));

        let mut seen = Vec::new();
        let map = Map::from_entries(entries, |key| seen.push(key.to_owned()));
        assert_eq!(seen, ["a"]);
        assert_eq!(map.iter().next().unwrap(), (&"a".into(), &Value::Int(3)));
    }
}

#[test]
fn remove_all_and_extend_handle_many_keys() {
    for size in [10, 200] {
        let mut map = numbered(0..size);
        map.remove_all(["k3", "none", "k0", "k3"]);
        assert_eq!(map, numbered((0..size).filter(|n| ![0, 3].contains(n))));

        map.extend(numbered([3, 5].into_iter()).take());
        map.extend(numbered(0..20).take());
        assert_eq!(map, numbered(0..size.max(20)));
    }
}

#[test]
fn each_edit_clears_the_mark() {
    let edits: [fn(&mut Map); 12] = [
        |map| *map.get_mut("k1").unwrap() = Value::Null,
        |map| *map.entry("k1") = Value::Null,
        |map| assert!(map.insert("k1", 0).is_some()),
        |map| assert!(map.insert("new", 0).is_none()),
        |map| map.push("new".into(), Value::Null),
        |map| map.insert_at(0, "new".into(), Value::Null),
        |map| assert!(map.remove("k1").is_some()),
        |map| map.remove_all(["k1"]),
        |map| map.retain(|_, _| false),
        |map| *map.iter_mut().next().unwrap().1 = Value::Null,
        |map| *map = map.replaced(|_, _| Some(Value::Null)).unwrap(),
        Map::sort,
    ];
    let original = numbered([2, 1].into_iter());
    original.set_mark(7);

    for edit in edits {
        let mut map = original.clone();
        assert_eq!(map.mark(), 7);
        edit(&mut map);
        assert_eq!(map.mark(), 0);
    }
}

#[test]
fn equality_ignores_order() {
    assert_eq!(numbered([1, 2, 3].into_iter()), numbered([3, 2, 1].into_iter()));
    assert_ne!(numbered([1, 2, 3].into_iter()), numbered([1, 2, 4].into_iter()));
}
