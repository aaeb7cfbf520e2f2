"""The pages that come from tables in the C source: metrics, progress codes and health codes."""
import re

import mdoc
from markup import escape, table

STRING = r'(?:"(?:\\.|[^"\\])*"\s*)+'
# The functions that declare a metric, and its type if that is not an argument.
DECLARATIONS = {"metrics_family": "", "metrics_single": "", "gauge_if": "gauge", "histogram": "histogram"}
METRIC_NAME = r'"((?:skein|process)_[a-z0-9_]+)"'


def strings(source: str) -> list[str]:
    """Return the string literals, with adjacent ones joined."""
    return ["".join(re.findall(r'"((?:\\.|[^"\\])*)"', one)).replace('\\"', '"') for one in re.findall(STRING, source)]


def labels_of(name: str, functions: list[str]) -> list[str]:
    """Return the labels that appear in the functions that mention this metric."""
    source = "".join(function for function in functions if f'"{name}"' in function)
    found = re.findall(r'"(\w+)=\\"', source) + re.findall(r'add_label\(&\w+, "(\w+)"', source)
    found += strings("".join(re.findall(r"keys\[\] = \{.*?\}", source, re.S)))
    return list(dict.fromkeys(found))


def table_rows(header: str, name: str) -> list[list[str]]:
    """Return the columns of each row of a table in a header, without quotes."""
    body = header.split(f"#define {name}(X)")[1].split("\n\n")[0].replace("\\\n", "")
    return [[(strings(column) or [column])[0] for column in re.findall(rf'KEPT\({STRING}\)|{STRING}|[\w.]+', row)]
            for row in re.split(r"\bX\(", body)[1:]]


def measurement(owner: str, row: list[str]) -> list[str]:
    group, key, part, field, unit, text = row[3:9]
    lua = field if part in ("top", "projected") else f"{part}.{field}"
    history = f"`{row[10]}`" if len(row) > 10 and row[10] != "NOT_KEPT" else ""
    return [f"`{owner}.{lua}`", f"`{key}`" if group == "top" else f"`{group}.{key}`", unit, history, escape(text)]


def metrics(source: str, header: str) -> list[str]:
    functions = source.split("\n}\n")
    rows = {}
    for function in functions:
        for call, arguments in re.findall(rf"\b({'|'.join(DECLARATIONS)})\(((?:{STRING}|[^;\"])*);", function):
            variable = re.search(rf"name\[\] =\s*{METRIC_NAME}", function)
            texts = strings(re.sub(r"\bname,", f'"{variable[1]}",', arguments) if variable else arguments)
            if not texts or not re.fullmatch(METRIC_NAME, f'"{texts[0]}"'):
                continue
            name, kind, text = [texts[0], DECLARATIONS[call], texts[1]] if DECLARATIONS[call] else texts[:3]
            labels = labels_of(name, functions) if call == "metrics_family" else []
            rows[name] = [f"`{name}`", kind, ", ".join(f"`{label}`" for label in labels), escape(text)]
    host_rows = table_rows(header, "HOST_METRICS")
    for row in host_rows:
        if row[11]:
            rows[row[11]] = [f"`{row[11]}`", "gauge", f"`{row[12].split('=')[0]}`" if row[12] else "", escape(row[8])]
    measurements = [measurement("host", row) for row in host_rows]
    measurements += [measurement("vm", row) for row in table_rows(header, "VM_METRICS")]
    missing = set(re.findall(METRIC_NAME, source)) - set(rows)
    if missing:
        raise SystemExit(f"reference: tables.py cannot find the declaration of {', '.join(sorted(missing))}")
    return ["Every agent serves these metrics in the Prometheus format at `/metrics`.\n"
            "To scrape them over HTTPS, use the certificate of a user with the viewer role.\n"
            "A metric is omitted if its value is unknown.",
            table(["Metric", "Type", "Labels", "Description"], [rows[name] for name in sorted(rows)]),
            "## Measurements for policies",
            "A measurement that is unknown is absent from the snapshot, and is `nil` in Lua.",
            table(["Lua field", "Snapshot key", "Unit", "Host history", "Description"], measurements)]


def progress(header: str) -> list[str]:
    return ["The leader reports whether work has finished, and why it waits, in one object.\n"
            "Commands and the web console display that object, and scripts can poll it:",
            "```console\n"
            "$ skein api GET '/v1/progress?kind=drain&name=hv3' | jq .progress\n"
            '{\n  "code": "approval",\n  "message": "plan 3f2a9c1b7d10 waits for an approval",\n'
            '  "plan": "3f2a9c1b7d10",\n  "remedy": "run: skein plan approve 3f2a9c1b7d10",\n'
            '  "state": "blocked"\n}\n```',
            "The kinds are `plan`, `drain`, `restore`, `wake`, `maintenance`, `removal`, `roll`, `shutdown` and "
            "`start`.\n"
            "For the parameters, and for the other responses that contain the object, see the [REST API](api.md).",
            "## States",
            "Only `succeeded` and `failed` are final.",
            table(["State", "Meaning"], [[f"`{name}`", escape(meaning)]
                                         for _, name, meaning in table_rows(header, "PROGRESS_STATES")]),
            "## Codes",
            "Scripts can rely on the states and the codes, but not on the messages.\n"
            "Later releases may add codes.\n"
            "The remedy in a response names the plan or the host, and can be more specific than this table.",
            table(["Code", "State", "Meaning", "Remedy"],
                  [[f"`{name}`", state.lower(), escape(meaning), escape(remedy)]
                   for _, name, state, meaning, remedy in table_rows(header, "PROGRESS_CODES")]),
            "## Warnings",
            "A drain's preview and its progress can have warnings, which do not stop the work.",
            table(["Code", "Meaning", "Remedy"],
                  [[f"`{name}`", escape(meaning), escape(remedy)]
                   for _, name, meaning, remedy in table_rows(header, "PROGRESS_WARNINGS")])]


def health(header: str, manual: str) -> list[str]:
    descriptions = {}
    for codes, text in re.findall(r"^\.It Dv (SKEIN_.*)\n((?:(?!\.It |\.El).*\n)+)", manual, re.M):
        descriptions.update(dict.fromkeys(codes.split(" , "), mdoc.to_markdown(text)))
    rows = re.findall(rf"\bX\(([A-Z_]+),((?:{STRING}|[,\s])+)\)", header.replace("\\\n", ""))
    checks = sorted((f"SKEIN_{name}", *strings(arguments)) for name, arguments in rows)
    blocks = ["`skein status` and `/v1/status` report these findings.\n"
              "Notifications and the metric `skein_health_alert` use the same codes.\n"
              "In a remedy, NAME is the host, VM, plan or policy that the finding is about.\n"
              "For the reasons why a migration is refused, see [Reason codes](reason-codes.md).",
              table(["Code", "Severity", "Meaning"],
                    [[f"[`{code}`](#{code.lower()})", severity, escape(headline)]
                     for code, severity, headline, _ in checks])]
    for code, _, _, remedy in checks:
        if code not in descriptions:
            raise SystemExit(f"reference: deploy/man/skein-agent.8 does not describe {code}")
        blocks += [f"## {code}", descriptions[code], f"Remedy: {escape(remedy.replace('@', 'NAME'))}."]
    return blocks
