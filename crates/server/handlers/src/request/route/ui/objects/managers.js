// Finds the field managers of each field, by descending into `managedFields` along with the object.

class FieldManagers {
  // Each of `sets` has a `manager` and its `fields` from here down, in the format FieldsV1.
  // `inherited` are the managers of an atomic value around this field.
  constructor(sets, inherited = []) {
    this.sets = sets;

    const owning = sets.filter(({ fields }) => "." in fields || isEmpty(fields));
    const names = owning.map(({ manager }) => manager);
    this.names = [...new Set([...inherited, ...names])];
  }

  static of(managedFields) {
    const sets = managedFields.map((entry) => ({ manager: entry.manager ?? "", fields: entry.fieldsV1 ?? {} }));
    return new FieldManagers(sets.filter(({ fields }) => !isEmpty(fields)));
  }

  member(key) {
    return this.descend(() => `f:${key}`);
  }

  item(value, index) {
    return this.descend((set) => {
      // Parsed once for all items, because a list may have thousands.
      set.selectors ??= Object.keys(set.fields).map((step) => ({ step, selects: itemSelector(step) }));
      return set.selectors.find(({ selects }) => selects(value, index))?.step;
    });
  }

  descend(findStep) {
    const sets = [];
    for (const set of this.sets) {
      const below = set.fields[findStep(set)];
      if (below) {
        sets.push({ manager: set.manager, fields: below });
      }
    }

    const isAtomic = this.sets.every(({ fields }) => isEmpty(fields));
    return new FieldManagers(sets, isAtomic ? this.names : []);
  }
}

function isEmpty(collection) {
  return Object.keys(collection).length === 0;
}

// FieldsV1 names an item of a list by its keys, its value or its index.
function itemSelector(step) {
  const argument = step.slice(2);

  if (step.startsWith("k:")) {
    const keys = Object.entries(JSON.parse(argument));
    // An item may omit a key that has a default.
    return (item) => keys.every(([key, value]) => item?.[key] === undefined || item[key] === value);
  }
  if (step.startsWith("v:")) {
    const value = JSON.parse(argument);
    return (item) => item === value;
  }
  return (_item, index) => step === `i:${index}`;
}
