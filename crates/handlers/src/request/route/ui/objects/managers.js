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
    return this.descend((fields) => Object.keys(fields).find((step) => selectsItem(step, value, index)));
  }

  descend(findStep) {
    const sets = [];
    for (const { manager, fields } of this.sets) {
      const below = fields[findStep(fields)];
      if (below) {
        sets.push({ manager, fields: below });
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
function selectsItem(step, item, index) {
  const argument = step.slice(2);

  if (step.startsWith("k:")) {
    const keys = Object.entries(JSON.parse(argument));
    // An item may omit a key that has a default.
    return keys.every(([key, value]) => item?.[key] === undefined || item[key] === value);
  }
  if (step.startsWith("v:")) {
    return JSON.parse(argument) === item;
  }
  return step === `i:${index}`;
}
