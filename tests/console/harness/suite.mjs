// Registers the tests of a file NAME.test.mjs.
//
//   test("creates_a_topic", async (t) => {
//     const cluster = await t.cluster();
//     const tab = await t.tab(cluster);
//     await tab.goto("/topics");
//     ...
//   });
//
// A test also fails if one of its tabs has recorded a fault (browser.mjs).

export const tests = [];

export function test(name, run) {
  tests.push({ name, run, isQuick: false });
}

/** A test that also runs with --quick, and so in `make test`. */
export function quickTest(name, run) {
  tests.push({ name, run, isQuick: true });
}

/** A test that needs minutes. It runs with HEAVY=1, and so in `make night`. */
export function heavyTest(name, run) {
  tests.push({ name, run, isQuick: false, isHeavy: true });
}
