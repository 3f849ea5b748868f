// The path below which the console is served. Pages write their URLs without it.

const script = new URL((document.currentScript as HTMLScriptElement).src);
const PREFIX = script.pathname.slice(0, script.pathname.lastIndexOf("/assets/"));

/** Turns a path of the console into one for the browser. Other URLs stay as they are. */
export function withPrefix(url: string): string {
  return url.startsWith("/") ? PREFIX + url : url;
}

export function withoutPrefix(pathname: string): string {
  return `${pathname}/`.startsWith(`${PREFIX}/`) ? pathname.slice(PREFIX.length) || "/" : pathname;
}

export function currentPath(): string {
  return withoutPrefix(location.pathname);
}
