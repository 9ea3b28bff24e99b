// What is typed into a table's form, as the JSON of its definition.

import { refusal } from './api.js';
import { objectOf } from './json.js';

const UNITS = {
  '': 1n,
  b: 1n,
  kb: 1000n,
  mb: 1000n ** 2n,
  gb: 1000n ** 3n,
  tb: 1000n ** 4n,
  kib: 1n << 10n,
  mib: 1n << 20n,
  gib: 1n << 30n,
  tib: 1n << 40n,
};

/** A count, or a word or a time; undefined for nothing. */
export function termOf(text) {
  const term = text.trim();
  if (term === '') {
    return undefined;
  }
  if (/^\d+$/.test(term)) {
    return String(BigInt(term));
  }
  // A time keeps its letter case: whoever writes 1M does not mean a minute.
  return JSON.stringify(/\d/.test(term) ? term : term.toLowerCase());
}

export function limitOf(text, isSize) {
  if (text.trim() === '') {
    return undefined;
  }
  const [, digits, fraction = '', unit] =
    text
      .toLowerCase()
      .replaceAll(/,(?=\d{3}\b)/g, '')
      .match(/^\s*(\d+)(?:\.(\d+))?\s*([a-z]*)\s*$/) ?? [];
  // Without a unit, 1.000 may be a thousand.
  const isAmbiguous = fraction !== '' && !(UNITS[unit] > 1n);
  if (digits === undefined || isAmbiguous || (isSize ? !Object.hasOwn(UNITS, unit) : unit !== '')) {
    throw refusal(
      'Invalid quota',
      `${text} is not an integer${isSize ? ', with or without a unit such as KiB, MiB or GiB' : ''}`,
    );
  }
  return String((BigInt(digits + fraction) * UNITS[unit]) / 10n ** BigInt(fraction.length));
}

export function homesOf(text) {
  return objectOf(
    text
      .split('\n')
      .filter(line => line.trim() !== '')
      .map(line => {
        const at = line.lastIndexOf('=');
        if (at < 0) {
          throw refusal('Invalid home', `write prefix=site, not ${line}`);
        }
        return [line.slice(0, at).trim(), JSON.stringify(line.slice(at + 1).trim())];
      }),
  );
}
