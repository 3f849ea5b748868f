// The rules for the console's pages (TypeScript) and their tests (Node.js modules).
import { createRequire } from "node:module";

const requirePackage = createRequire(new URL("../../build/lint/web/", import.meta.url));
const { defineConfig } = requirePackage("eslint/config");
const javascript = requirePackage("@eslint/js");
const typescript = requirePackage("typescript-eslint");
const globals = requirePackage("globals");

const MARKUP_SINKS = ["innerHTML", "outerHTML", "insertAdjacentHTML", "srcdoc"];

export default defineConfig(
  javascript.configs.recommended,
  { rules: { eqeqeq: "error", "no-eval": "error", "prefer-const": "error" } },
  {
    files: ["**/*.mjs"],
    // Tests hand functions to the browser.
    languageOptions: { globals: { ...globals.node, ...globals.browser } },
  },
  {
    files: ["**/*.ts"],
    extends: [typescript.configs.strictTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      "no-restricted-properties": [
        "error",
        ...MARKUP_SINKS.map((property) => ({ property, message: "Build nodes with h()." })),
      ],
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
    },
  },
);
