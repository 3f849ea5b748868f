// Repeats a task while the browser tab is visible.

/**
 * Runs the task `intervalMs` after each previous run has ended, until the signal aborts. A run that
 * falls due in a hidden tab waits until the tab is shown. The task handles its own errors.
 */
export function poll(signal: AbortSignal, intervalMs: number, task: () => Promise<void>): void {
  const schedule = () => setTimeout(runWhenVisible, intervalMs);
  function runWhenVisible(): void {
    if (signal.aborted) return;
    if (document.hidden) {
      document.addEventListener("visibilitychange", runWhenVisible, { once: true, signal });
    } else {
      void task().finally(schedule);
    }
  }
  schedule();
}
