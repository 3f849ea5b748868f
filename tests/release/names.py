"""Lists the names that users' scripts and dashboards depend on, one line of text for each."""

import functools
import json
import re
import urllib.error
import urllib.request

from kit import skylark
from kit.node import Node, run
from release import contents

# These run on the store fixture, so that their lists are not empty.
ADMIN_COMMANDS = """topic list; topic describe Plain; group list; group describe billing;
    message find Plain --key last; dlq list; dlq show billing; transaction list; cluster status;
    broker config get; user list; user show alice; acl list; acl show alice; why send Plain;
    topicRoute -t Plain; topicStatus -t Plain; consumerProgress -g billing; clusterList;
    queryMsgByOffset -t Plain -b fixture -i 0 -o 0; getConsumerConfig -g billing;
    brokerStatus -c DefaultCluster; getNamesrvConfig; message send Plain text"""
ROLES = ["broker", "name server", "proxy"]
STORE_COMMANDS = "check; stats; dump log; dump queue --topic Plain; dump index; dump checkpoint"
# The first two releases recorded an empty table or a null as text. Each such line of names.txt is
# checked as what those releases print.
CORRECTIONS = {
    f"schema {field} text": f"schema {field}{actual}"
    for field, actual in {
        "consumerStatus: .disagreements[]": ".topic text",
        "subscription check: .disagreements[]": ".topic text",
        "startMonitoring: .findings[]": ".finding text",
        "getLiteGroupInfo: .lagCountTopK[]": ".liteTopic text",
        "getLiteGroupInfo: .lagTimestampTopK[]": ".liteTopic text",
        "getLiteClientInfo: .brokers[].lastAccessTime": " number",
        "getLiteClientInfo: .brokers[].lastConsumeTime": " number",
    }.items()
}


def config_keys(binary):
    """A key with an effect keeps it, and stays changeable at run time; others stay accepted."""
    roles = ROLES
    for line in run(binary, "config", "list", "--markdown").splitlines():
        if line.startswith("## "):
            roles = [role for role in ROLES if role == line[3:].lower()] or ROLES
        elif ignored := re.fullmatch(r"`([\w.]+)`,?", line):
            yield f"key {ignored[1]}"
        elif row := re.match(r"\| `([\w.]+)` \|", line):
            cells = [cell.strip() for cell in line.split("|")]
            yield f"key {row[1]}"
            for role in roles if len(cells) > 8 else ():
                yield f"key {row[1]} works in the {role}"
                if cells[6] == "yes":
                    yield f"key {row[1]} is live in the {role}"


def commands(binary, words=()):
    """Walks the help texts. An option is listed with its short form, which must not move."""
    text = run(binary, *words, "--help")
    command = " ".join(["skylark", *words])
    if words in (("admin",), ("mqadmin",)):  # Their help is an overview.
        page = run(binary, "admin", "reference")
        text = page.split("\n## Credentials")[0]
        for name in re.findall(r"^### (.+)$", page, re.M):
            yield from commands(binary, (*words, *name.split()))
    yield f"command {command}"
    for short, long in re.findall(r"^ {2,6}(?:(-\w+),? +)?(--[\w-]+)", text, re.M):
        yield f"option {command} {long}"
        if short:
            yield f"option {command} {long} {short}"
    for alias in re.findall(r"^ +(?:-\w+, )?--\w+, (--[\w-]+)\s", text, re.M):
        yield f"option {command} {alias}"
    if " COMMAND" in text.split("usage: ")[-1].splitlines()[0]:
        listed = r"^  (?!skylark )([a-z]\w*(?: [a-z][a-z-]*)*)(?: [A-Z_.\[\]]+)*\s\s+\S"
        for name in dict.fromkeys(re.findall(listed, text, re.M)):
            if name == "version":
                run(binary, name)
            else:
                yield from commands(binary, (*words, *name.removeprefix("why ").split()))
    elif " MODE" in text.splitlines()[0]:
        yield from (f"command {command} {mode}" for mode in re.findall(r"^  (\w+)  +", text, re.M))


def field_paths(value, path):
    if isinstance(value, dict):
        for name, member in value.items():
            if "/" not in name:  # one key of brokerStatus has the store's path in it
                yield from field_paths(member, f"{path}.{name}")
    elif isinstance(value, list):
        for item in value:
            yield from field_paths(item, f"{path}[]")
    elif value is not None:
        yield f"{path} {type(value).__name__.replace('float', 'number').replace('int', 'number')}"


def documented_json_fields(binary):
    """tests/cli checks the output of every admin command against its schema."""
    words = {"string": "text", "integer": "number", "number": "number", "boolean": "flag"}
    for command, schema in json.loads(run(binary, "admin", "schema")).items():
        prefix = f"schema {command}: "
        yield from (f"{prefix}.{name} required" for name in schema["x-skylark-usual"])
        for path, kind in (line.rsplit(" ", 1) for line in schema_fields(schema, schema, prefix)):
            if kind in words:
                yield f"{path} {words[kind]}"


def parse_documents(text):
    while text := text.lstrip():
        document, end = json.JSONDecoder().raw_decode(text)
        yield document
        text = text[end:]


def printed_json_fields(node, directory):
    skylark.wait_for(
        "the open transaction", lambda: node.admin("transaction", "list")["transactions"]
    )
    # The size is null while the queues are measured after a start. Releases before 0.3.0 have none.
    skylark.wait_for(
        "the topic's size",
        lambda: node.admin("topic", "describe", "Plain").get("bytes", 0) is not None,
    )
    for command in map(str.strip, ADMIN_COMMANDS.split(";")):
        yield from field_paths(node.admin(*command.split()), f"json admin {command}: ")
    bench = run(node.binary, "bench", "produce", "--count", 10, "-n", node.namesrv, "--json")
    yield from field_paths(json.loads(bench), "json bench produce: ")
    assert node.process.stop()
    for command in map(str.strip, STORE_COMMANDS.split(";")):
        first, *rest = command.split()
        options = "-c", directory / "broker.conf", "--json"
        text = run(node.binary, "store", first, directory / "data", *rest, *options)
        for document in parse_documents(text):
            yield from field_paths(document, f"json store {command}: ")


def http_routes(source, port):
    """Lists those of the paths in the source that the running server answers."""
    files = [*source.glob("src/app/**/*.c"), *source.glob("src/server/**/*.c")]
    text = "".join(path.read_text() for path in files)
    for path in sorted(set(re.findall(r'"(/[a-z/-]*)"', text))):
        try:
            with urllib.request.urlopen(f"http://{skylark.HOST}:{port}{path}", timeout=60):
                yield f"route GET {path}"
        except urllib.error.HTTPError as error:
            assert error.code == 404, (path, error.code)


def schema_fields(document, schema, path, seen=()):
    if reference := schema.get("$ref"):
        if reference not in seen:
            target = functools.reduce(dict.get, reference.split("/")[1:], document)
            yield from schema_fields(document, target, path, (*seen, reference))
        return
    kinds = schema.get("type", [])
    yield from (f"{path} {kind}" for kind in ([kinds] if isinstance(kinds, str) else kinds))
    parts = [(f".{name}", member) for name, member in schema.get("properties", {}).items()]
    parts += [("", part) for word in ("oneOf", "anyOf", "allOf") for part in schema.get(word, [])]
    parts += [("[]", schema.get("items")), (".*", schema.get("additionalProperties"))]
    for step, part in parts:
        if isinstance(part, dict):
            yield from schema_fields(document, part, path + step, seen)


def api_routes(binary, directory):
    """Routes, parameters and fields. tests/console/api_schema checks that the API obeys them."""
    directory.mkdir()
    url = f"{Node(binary, directory, console=True).process.console}/api/v1/openapi.json"
    with urllib.request.urlopen(url, timeout=60) as response:
        document = json.load(response)
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            route = f"api {method.upper()} {path}"
            yield route
            yield from (f"{route} {p['in']} {p['name']}" for p in operation.get("parameters", []))
            bodies = {code: body for code, body in operation["responses"].items() if code < "300"}
            for name, body in (bodies | {"request": operation.get("requestBody", {})}).items():
                for media, content in body.get("content", {}).items():
                    prefix = f"{route} {name} {media.split('/')[1]}: "
                    yield from schema_fields(document, content.get("schema", {}), prefix)


def metrics(source):
    for row in re.findall(r"^[A-Z_]+\(.*", (source / "src/catalog/metrics.def").read_text(), re.M):
        texts = re.findall(r'"([^"]*)"', row)
        has_unit = not row.startswith(("METRIC(", "ON_USE("))
        name = texts[0] + (texts[1] if has_unit else "")
        kind = "counter" if "COUNTER," in row else "histogram" if "BOUNDS(" in row else "gauge"
        yield f"metric {name} is a {kind}"
        yield from (
            f"metric {name} has {label}" for label in texts[1 + has_unit].split(",") if label
        )


def log_events(source):
    for path in (source / "src").rglob("*.c"):
        if not path.name.endswith("_test.c"):
            for call in re.findall(r"\b(?:log|LOG|findings)_\w+\([^;]*", path.read_text()):
                events = re.findall(r'"([a-z_]+\.[a-z_.]+)[ "]', call)
                yield from (f"event {event}" for event in events)


def all_names(binary, source, directory):
    """`source` is the tree that `binary` was built from; `directory` is empty."""
    (port,) = skylark.free_ports(1)
    settings = "metricsExporterType=PROM", f"metricsPromExporterPort={port}"
    fixture = contents.FIXTURES / "format-1/default"
    node, _ = contents.open_fixture(binary, fixture, directory, settings)
    skylark.wait_for("the HTTP port", lambda: skylark.answers(port))
    names = {*http_routes(source, port), *printed_json_fields(node, directory)}
    names |= {*config_keys(binary), *commands(binary), *documented_json_fields(binary)}
    return names | {*metrics(source), *log_events(source), *api_routes(binary, directory / "api")}
