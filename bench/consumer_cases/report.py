"""Formats the results, and writes them into the performance page and both READMEs."""

from collections.abc import Sequence

from bench.consumer_cases.cases import ROWS, Case, Result
from bench.consumer_cases.clients import Client
from bench.figures import page, tables

BEGIN = "<!-- bench/consumers writes from here -->"

# By server, and then by case and client. A case that could not be measured has None.
Results = dict[str, dict[tuple[Case, Client], Result | None]]


def full_table(results: Results) -> str:
    rows, previous = [], None
    for case, client in next(iter(results.values())):
        title = ": ".join(filter(None, [ROWS[case.row], case.label])) if case != previous else ""
        found = [of_server[case, client] for of_server in results.values()]
        rows.append([title, client.title, *(one.text if one else "failed" for one in found)])
        previous = case
    return tables.table(["Case", "Client", *results], rows)


def worst(case: Case, results: Sequence[Result]) -> str:
    text = max(results, key=lambda result: result.harm).text
    return f"{case.label}: {text}" if case.label else text


def short_table(results: Results) -> str:
    """Has one line for each row, with the worst client of each case on each server."""

    def cell(server: str, row: int) -> str:
        by_case: dict[Case, list[Result]] = {}
        for (case, _), result in results[server].items():
            if case.row == row and result:
                by_case.setdefault(case, []).append(result)
        return "; ".join(worst(case, found) for case, found in by_case.items())

    rows = [[title, *(cell(server, row) for server in results)] for row, title in ROWS.items()]
    return tables.table(["Default settings, worst official client", *results], rows)


def write(results: Results, origin: dict[str, str]) -> None:
    where = "Measured with {build} at commit {commit}, on {machine}.".format(**origin)
    page.replace_figures(page.PAGE, f"{full_table(results)}\n\n{where}", BEGIN)
    for readme in page.README, page.README.with_name("README.zh.md"):
        page.replace_figures(readme, short_table(results), BEGIN)
