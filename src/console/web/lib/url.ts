// Builds URLs from names that may hold any character.

type Scalar = string | number | boolean;

/** Query parameters. Null and the empty string are left out; an array repeats the name. */
export type Query = Record<string, Scalar | readonly Scalar[] | null | undefined>;

/** A template tag that percent-encodes each value: path`/topics/${name}`. */
export function path(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return String.raw(parts, ...values.map(encodeURIComponent));
}

export function withQuery(base: string, query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, values]) =>
    [values ?? []]
      .flat()
      .filter((value) => value !== "")
      .map((value) => `${encodeURIComponent(name)}=${encodeURIComponent(value)}`),
  );
  return pairs.length > 0 ? `${base}?${pairs.join("&")}` : base;
}
