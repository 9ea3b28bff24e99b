/** A time column has microseconds, and a `Date` only milliseconds. */
const FINER = /\.\d{3}\d*[1-9]/

/** A stored time. Until it is changed, it is written and compared as the text that it was read from. */
export function dateFrom(text: string): Date {
  const date = new Date(text)
  if (!FINER.test(text)) return date
  const time = date.getTime()
  const toJSON = () => date.getTime() === time ? text : Date.prototype.toJSON.call(date)
  return Object.defineProperty(date, 'toJSON', { value: toJSON })
}
