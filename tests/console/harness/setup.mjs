// Finds Chromium, and puts the npm packages and the Go clients below build/console-tests.
import { execFile, spawnSync } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const HERE = path.dirname(path.dirname(fileURLToPath(import.meta.url)));
export const ROOT = path.resolve(HERE, "../..");
export const WORK = path.join(ROOT, "build/console-tests");

export const execute = promisify(execFile);

/** Loads or resolves a package of package.json. Call prepare() first. */
export const requirePackage = createRequire(path.join(WORK, "package.json"));

/**
 * Returns the path of a browser that starts, or undefined. Ubuntu's chromium-browser may not. The
 * headless shell comes first, because it builds no window for each tab.
 */
export function findChromium() {
  if (process.env.CHROMIUM) return process.env.CHROMIUM;
  return ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome"]
    .flatMap((name) => process.env.PATH.split(":").map((directory) => path.join(directory, name)))
    .find((file) => fs.existsSync(file) && spawnSync(file, ["--version"]).status === 0);
}

async function installPackages() {
  const stamp = path.join(WORK, "node_modules/installed.json");
  const lock = fs.readFileSync(path.join(HERE, "package-lock.json"), "utf8");
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, "utf8") === lock) return;
  for (const name of ["package.json", "package-lock.json"]) {
    fs.copyFileSync(path.join(HERE, name), path.join(WORK, name));
  }
  await execute("npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], { cwd: WORK });
  fs.writeFileSync(stamp, lock);
}

function buildClient(protocol) {
  const words = ["build", "-buildvcs=false", "-o", path.join(WORK, protocol), "./console"];
  return execute("go", words, { cwd: path.join(ROOT, "tests/interop", protocol, "go") });
}

export async function prepare() {
  fs.mkdirSync(WORK, { recursive: true });
  await Promise.all([installPackages(), buildClient("grpc"), buildClient("remoting")]);
}
