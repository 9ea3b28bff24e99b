/** A warning may quote a program's input, so their number is limited. */
const MAXIMUM_WARNINGS = 100
const warned = new Set<string>()

export function warnOnce(warning: string, hint = () => ''): void {
  if (warned.has(warning) || warned.size >= MAXIMUM_WARNINGS) return
  warned.add(warning)
  console.warn(warning + hint())
}
