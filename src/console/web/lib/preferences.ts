// The user's choices, kept in the browser. Where storage is blocked, the defaults apply.

type Name = "language" | "theme";

export function readPreference(name: Name): string | null {
  try {
    return localStorage.getItem(`skylark.${name}`);
  } catch {
    return null;
  }
}

export function writePreference(name: Name, value: string): void {
  try {
    localStorage.setItem(`skylark.${name}`, value);
  } catch (error) {
    console.warn(`The ${name} cannot be saved.`, error);
  }
}
