// The types of columns: the console's one list of them.

/** By the word that people see. `blank()` is the JSON that a new row starts with. */
export const TYPES = {
  string: { type: 'string', blank: () => '""', sorts: true },
  number: { type: 'number', blank: () => '0', sorts: true },
  boolean: { type: 'boolean', blank: () => 'false', sorts: true },
  time: { type: 'string', format: 'date-time', blank: () => JSON.stringify(new Date()), sorts: true },
  object: { type: 'object', blank: () => '{}' },
  array: { type: 'array', blank: () => '[]' },
  any: { type: 'any', blank: () => '""' },
};

/** The word for a column's type. A later release may have types and formats that are not listed. */
export const wordOf = ({ type, format }) =>
  Object.keys(TYPES).find(word => TYPES[word].type === type && TYPES[word].format === format) ?? format ?? type;

/** What is known of a column's type; an unknown one counts as any. */
export const kindOf = column => TYPES[wordOf(column)] ?? TYPES[column.type] ?? TYPES.any;
