// Compares settings, so that a request names only what the user has changed.

/** An undefined value in `after` means "as before". */
export function changesBetween<T extends object>(before: T, after: Partial<T>): Partial<T> {
  const isChanged = ([name, value]: [string, unknown]) =>
    value !== undefined && value !== before[name as keyof T];
  return Object.fromEntries(Object.entries(after).filter(isChanged)) as Partial<T>;
}
