"""Paging, sorting, searching and CSV."""

import csv
import io

from kit import suite

from api_cases import site


def read_csv(api, path, **query):
    return list(
        csv.DictReader(io.StringIO(api.get(path, format="csv", **query).decode(), newline=""))
    )


@suite.quick
@suite.case
def lists_are_paged_sorted_and_searched(binary, directory):
    cluster = site.start_server(binary, directory)
    api = cluster.api
    queues = {f"Shop{n:02}": n * 7 % 12 + 1 for n in range(60)}
    for topic, count in queues.items():
        api.expect(201, "POST", "/topics", {"topic": topic, "queues": count})

    def names(**query):
        return [row["topic"] for row in api.get("/topics", **{"q": "sHOP"} | query)["topics"]]

    assert api.get("/topics", q="shop")["page"] == {"number": 1, "size": 50, "total": 60}
    assert names(sort="topic") == sorted(queues)[:50]
    assert names(sort="-topic", pageSize=3, page=2) == ["Shop56", "Shop55", "Shop54"]
    paged = [
        n for page in range(1, 10) for n in names(sort="-readQueueNums", pageSize=7, page=page)
    ]
    assert paged == sorted(queues, key=lambda topic: -queues[topic])
    assert names(page=3) == names(page=2**31 - 1, pageSize=1000) == names(q="absent") == []
    assert names(q="p05") == ["Shop05"]
    rows = read_csv(api, "/topics", q="shop")
    assert {row["topic"]: int(row["readQueueNums"]) for row in rows} == queues
    assert len(read_csv(api, "/topics", q="shop", page=2)) == 10
    cluster.stop()


@suite.case
def every_list_sorts_by_each_documented_column(binary, directory):
    cluster = site.start_server(binary, directory).fill().fill_skylark()
    cluster.join("shipping", "127.0.0.1@9")
    cluster.api.call("PUT", "/quotas", {"defaultUser": True, "messagesIn": "1000"})
    cluster.send("Orders", b"counted")
    for _, path, operation in cluster.api.operations():
        sort = next((p for p in operation["parameters"] if p["name"] == "sort"), None)
        if not sort:
            continue
        path, columns = path.replace("{brokerAddr}", cluster.broker), sort["schema"]["enum"][::2]
        rows = read_csv(cluster.api, path)
        assert rows and set(rows[0]) == set(columns), (path, rows[:1], columns)
        for column in columns:
            answer = cluster.api.get(path, sort=f"-{column}", pageSize=1000)
            tables = (value for value in answer.values() if isinstance(value, list) and value)
            (table,) = (table for table in tables if set(table[0]) == set(columns))
            values = [row[column] for row in table]
            known = sorted((value for value in values if value is not None), reverse=True)
            assert values == known + [None] * (len(rows) - len(known)), (path, column, values)
    cluster.stop()


@suite.case
def csv_keeps_client_ids_as_text(binary, directory):
    cluster = site.start_server(binary, directory)
    cells = {text: f"'{text}" for text in ("=1+1", "+1", "-1", "@SUM(A1)", " =1", "\uff1d1", '"=1')}
    cells |= {"\t=1": "'\t'=1", "a\r\n=1": "a\r\n'=1", "a;=1": "a;'=1"}
    cells |= {text: text for text in ('a","=1', "<b>\u4e2d</b>")}
    for client_id in cells:
        cluster.join("billing", client_id, "TBW102")
    answer = cluster.api.call("GET", "/clients?format=csv")
    assert answer.headers["Content-Disposition"] == 'attachment; filename="clients.csv"'
    exported = {row["clientId"] for row in read_csv(cluster.api, "/clients")}
    assert exported == set(cells.values()), exported
    assert {row["clientId"] for row in cluster.api.get("/clients")["clients"]} == set(cells)
    cluster.stop()
