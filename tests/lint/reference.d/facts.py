"""The tables of limits, defaults, roles and plan classes, which come from constants and tables in the C source."""
import collections
import pathlib
import re

from markup import table

SOURCE_DIRECTORIES = ("agent", "planner", "proto", "tls")
ROLES = {"BY_OPERATOR": ["yes", "", "yes"], "BY_APPROVER": ["", "yes", "yes"], "BY_ADMIN": ["", "", "yes"],
         "BY_ANY_SIGNER": ["yes", "yes", "yes"]}
# The commands that sign each type of command_types.h, if that is not "skein" followed by the type's words.
COMMANDS: dict[str, list[str]] = {
    "cluster-accept-loss": ["cluster restore --empty"],
    "approve": ["plan approve"], "reject": ["plan reject"], "cancel": ["plan cancel"], "pause": ["plan pause"],
    "resume": ["plan resume"], "rollback": ["plan rollback"], "migrate": ["migrate", "vm start"],
    "order": ["order add", "policy auto"], "order-remove": ["order remove", "policy manual", "drain --site --pause"],
    "site-drain": ["drain --site"], "release": [], "release-all": ["vm release"], "include": ["vm except --end"],
    "hold": ["vm hold"], "except": ["vm except"], "policy-switch": ["policy off"], "drill": ["host drill"],
    "cordon": ["host cordon"], "uncordon": ["host uncordon"], "maintenance": ["host maintenance"],
    "roll": ["roll start"], "ha-drill": ["fence drill"], "ha-acknowledge": ["ha acknowledge", "ha forget"],
    "config-set": ["vm tag", "host tag"], "leftover-release": ["leftovers --release"],
    "drain-schedule": ["drain --at"],
    "standby": ["host standby"], "wake": ["host wake"], "spread": ["vm spread"],
}


class Constants:
    """The macros of the C source. A name that several files define must be given as FILE:NAME."""

    def __init__(self, root: pathlib.Path) -> None:
        self.bodies: dict[str, set[str]] = collections.defaultdict(set)
        for path in (path for directory in SOURCE_DIRECTORIES for path in (root / directory).rglob("*.[ch]")):
            for name, body in re.findall(r"^#define (\w+) +(.*?) *(?:/\*.*)?$", path.read_text(encoding="utf-8"), re.M):
                self.bodies[name].add(body)
                self.bodies[f"{path.name}:{name}"].add(body)

    def body(self, name: str) -> str:
        if len(self.bodies[name]) != 1:
            raise SystemExit(f"reference: the source has {len(self.bodies[name])} definitions of {name}")
        return next(iter(self.bodies[name]))

    def number(self, expression: str) -> float:
        """Evaluate an arithmetic expression of C."""
        plain = re.sub(r"\(size_t\)|(?<=\d)[uU]\b", "", expression)
        plain = re.sub(r"\b[A-Z]\w+", lambda name: str(int(self.number(self.body(name[0])))), plain)
        if not re.fullmatch(r"[\d.e<*+() -]+", plain):
            raise SystemExit(f"reference: cannot evaluate {expression}")
        return float(eval(plain))


def count(value: float) -> str:
    return f"{int(value):,}" if value.is_integer() else str(value)


def size(value: float) -> str:
    for unit, shift in (("GiB", 30), ("MiB", 20), ("KiB", 10)):
        if value % (1 << shift) == 0:
            return f"{int(value) >> shift} {unit}"
    return f"{count(value)} bytes"


def limits(template: str, constants: Constants) -> list[str]:
    """Fill in {NAME} as a number, {size NAME} in KiB or MiB, and {text NAME} as the length that fits a buffer."""
    def fill(field: re.Match[str]) -> str:
        value = constants.number(constants.body(field[2]))
        if field[1] == "size":
            return size(value)
        return count(value - 1 if field[1] == "text" else value)

    return [re.sub(r"\{(?:(size|text) )?([\w.:]+)\}", fill, template).rstrip("\n")]


def check_described(key: str, default: str, description: str) -> None:
    """The manual page states each default in prose, which must name the number that the program uses."""
    section = re.search(rf"^### [^\n]*{re.escape(key)}.*?(?=^#|\Z)", description, re.M | re.S)
    if section is None or default.replace(",", "") not in re.findall(r"\d+(?:\.\d+)?", section[0].replace(",", "")):
        raise SystemExit(f"reference: skein-agent.conf.5 does not give the default {default} of {key}")


def defaults(config: str, description: str, constants: Constants) -> list[str]:
    rows = []
    for kind, group, name, rest in re.findall(r'^    (STRING|INT|NUMBER)\("(\w*)", "(\w+)",\s+[\w.]+,\s+(.*?)\),$',
                                              config, re.M | re.S):
        key = f"`{group}.{name}`" if group else f"`{name}`"
        if kind != "STRING":
            default, least, most = (count(constants.number(part)) for part in rest.split(",")[:3])
            check_described(key, default, description)
            rows.append([key, default, f"{least} to {most}"])
            continue
        text = rest.split(",", 1)[1].strip()
        if text not in ("NULL", '""'):
            rows.append([key, f"`{text if text.startswith(chr(34)) else constants.body(text)}`", ""])
    if len(rows) < 40:
        raise SystemExit("reference: facts.py cannot read the table of keys in config.c")
    return ["## Defaults and ranges", "The table omits the keys that are empty by default.",
            table(["Key", "Default", "Range"], sorted(rows))]


def role_exceptions(root: pathlib.Path, constants: Constants) -> tuple[list[list[str]], list[str]]:
    """Return the rows for single settings and tags, and the cases that the source marks with "Admin only:"."""
    keys = (root / "agent/core/orders/key_roles.h").read_text()
    rows = [[f"`skein config {verb}`", *ROLES["BY_ADMIN"]] for verb in ("set", "unset")]
    for key in re.findall(r"\bX\((\w+)\)", keys.replace("(X)", "")):
        rows.append([f"`skein config set {constants.body(key).strip(chr(34))}`", *ROLES["BY_OPERATOR"]])
    for subject, key, word in re.findall(r'X\("(\w+)", (\w+), "(\w*)"', keys):
        tag = constants.body(key).strip('"') + (f"={word}" if word else "")
        rows += [[f"`skein {kind} tag` for `{tag}`", *ROLES["BY_ADMIN"]]
                 for kind in (("host", "vm") if subject == "any" else (subject,))]
    cases = sorted(case for directory in SOURCE_DIRECTORIES for path in (root / directory).rglob("*.c")
                   for case in re.findall(r"/\* Admin only: (.*) \*/", path.read_text()))
    if len(rows) < 5 or not cases:
        raise SystemExit("reference: facts.py cannot read key_roles.h or the comments \"Admin only:\"")
    return rows, cases


def roles(header: str, root: pathlib.Path, constants: Constants) -> list[str]:
    exceptions, cases = role_exceptions(root, constants)
    found = re.findall(r'X\(\w+, "([a-z-]+)", "/[^"]+",[\s\\]+(\w+),', header)
    rows = [[f"`skein {command}`", *ROLES[signers]]
            for kind, signers in found for command in COMMANDS.get(kind, [kind.replace("-", " ")])]
    if len(found) < 30:
        raise SystemExit("reference: facts.py cannot read the rows of command_types.h")
    return ["Every [role](../concepts/users-and-certificates.md#roles), including `viewer`, can read the cluster "
            "state.\nOnly the [definitions of VMs](../concepts/security.md#vm-definitions) need another role "
            "than `viewer`.\n"
            "A command that changes the cluster needs one of the marked roles.",
            table(["Command", "`operator`", "`approver`", "`admin`"], sorted(rows + exceptions)),
            "These cases also need the admin role:",
            "\n".join(f"- {case[0].upper()}{case[1:]}" for case in cases)]


def initializers(source: str, prefix: str) -> list[dict[str, str]]:
    """Return the members of each row `[PREFIX_...] = {...}` of a table in C."""
    return [{key: value.strip('"') for key, value in re.findall(r'\.(\w+) =\s+("[^"]*"|\w+)', row)}
            for row in re.findall(rf"\[{prefix}_\w+\] =\s+\{{(\..*?)\}}", source, re.S)]


def reserves(source: str, constants: Constants) -> list[str]:
    rows = [[row["content"].capitalize().replace("api", "API"), count(constants.number(row["routine"])),
             count(constants.number(row.get("reserve", "0"))), row["reserved_for"].capitalize()]
            for row in initializers(source, "SHARED")]
    if len(rows) < 5:
        raise SystemExit("reference: facts.py cannot read the table in shared_limits.c")
    return ["## Reserves",
            "Work with a priority from 1 to 4 is urgent, and all other work is routine.\n"
            "Routine work is refused or delayed first, so that a busy script cannot prevent a restart or a drain.",
            table(["Table or queue", "Limit for routine work", "Reserve", "Reserved for"], rows),
            "If an urgent kind has used up its reserved plans and the routine limit is reached, "
            "its plan supersedes the newest routine plan that has not started.\n"
            "Claims on VMs have no limit, and free migration slots go to the most urgent plan."]


def classes(source: str) -> list[str]:
    kinds = initializers(source, "WORK")
    if len(kinds) < 5:
        raise SystemExit("reference: facts.py cannot read the table of kinds in work.c")
    approvals = {"APPROVAL_USER": "A user or a standing order", "APPROVAL_REQUEST": "A user",
                 "APPROVAL_HA": "`skein ha enable`", "APPROVAL_STANDBY": "The approval of the standby",
                 "APPROVAL_SHUTDOWN": "The approval of the shutdown"}
    hourly = {"HOURLY_EXEMPT": "no", "HOURLY_OWN_CLASS": "within its class", "HOURLY_ALL": "yes"}
    return ["A plan's [class](../concepts/policies.md#classes) and content determine its kind of work.\n"
            "If [plans compete](../concepts/plans.md#competing-plans) for a VM, capacity or a migration slot, "
            "priority 1 goes first.\n"
            "The return of a silent guest needs no approval of its own.",
            table(["Kind", "Class", "Purpose", "Priority", "Approved by", "Reserved plans"],
                  [[k["name"], f"`{k['class']}`", k["purpose"], k["priority"], approvals[k["approval"]],
                    k.get("reserved_plans", "0")] for k in kinds]),
            "The next table shows which restrictions stop each kind.\n"
            "The hourly limit never stops a plan for a host that its policy marks as urgent.\n"
            "Neither a hold nor a freeze with `--keep-ha` stops the `start` of VMs that have failed.",
            table(["Kind", "Freeze", "`skein vm hold`", "Time window of an approval rule", "Circuit breaker",
                   "Hourly limit"],
                  [[k["name"],
                    "without `--keep-ha`" if "passes_ha_freeze" in k else "yes",
                    "if newer than the plan" if "overrides_holds" in k else "yes",
                    "if the rule names the class" if "never_waits" in k else "yes",
                    "no" if "passes_breaker" in k else "yes",
                    hourly[k.get("hourly_limit", "HOURLY_EXEMPT")]] for k in kinds])]
