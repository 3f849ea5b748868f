"""Looks for a test case that notices a negation."""

import signal

from negations import cases

TIMEOUTS = -signal.SIGXCPU, -signal.SIGKILL


def find_failure(site, baseline, budget_s):
    """Returns whether the negation is caught, and a text that says by what or why not.

    `baseline` has the cases that pass without a negation, each with its outcome.
    """
    reaching = [(case, plain) for case, plain in baseline if site.name in plain.reached]
    reaching.sort(key=lambda pair: pair[1].cpu_s)
    for tried, (case, plain) in enumerate(reaching):
        if budget_s <= 0:
            return False, f"{tried} of the {len(reaching)} cases that reach it ran"
        limit_s = 3 + 10 * plain.cpu_s
        negated = cases.run(case, limit_s, site.name)
        budget_s -= negated.cpu_s
        if negated.status and is_caused_by_negation(case, limit_s, site):
            return True, f"{case.name} {'times out' if negated.status in TIMEOUTS else 'fails'}"
    return False, f"{len(reaching)} cases reach it"


def is_caused_by_negation(case, limit_s, site):
    """A flaky case or a busy machine must not count as a test."""
    return not cases.run(case, limit_s).status and cases.run(case, limit_s, site.name).status
