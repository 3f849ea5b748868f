// Chooses the light or dark theme: the system's, unless the user has picked one.

import { readPreference, writePreference } from "./preferences";

const systemIsDark = matchMedia("(prefers-color-scheme: dark)");
let chosen = readPreference("theme") ?? "system";

function applyTheme(): void {
  const dark = chosen === "dark" || (chosen !== "light" && systemIsDark.matches);
  document.documentElement.dataset.theme = dark ? "dark" : "light";
  dispatchEvent(new Event("themechange"));
}

export function chosenTheme(): string {
  return chosen;
}

/** Takes "system", "light" or "dark". The window then gets a "themechange" event. */
export function chooseTheme(theme: string): void {
  chosen = theme;
  writePreference("theme", theme);
  applyTheme();
}

export function startTheme(): void {
  systemIsDark.addEventListener("change", applyTheme);
  applyTheme();
}
