// English and Chinese texts. The language is fixed while the document lives.

import { readPreference, writePreference } from "./preferences";

const wanted = readPreference("language") ?? navigator.language;
export const language = wanted.startsWith("zh") ? "zh-CN" : "en";

export function chooseLanguage(choice: string): void {
  writePreference("language", choice);
  location.reload();
}

type Text = string | ((...values: never[]) => string);

/** Returns the texts in the user's language. A missing or extra translation is a type error. */
export function texts<T extends Record<string, Text>>(english: T, chinese: NoInfer<T>): T {
  return language === "en" ? english : chinese;
}
