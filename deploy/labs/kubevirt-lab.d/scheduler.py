"""Where a launcher's pod may go, as kube-scheduler filters: selector, required node affinity, taints, cordon."""
from kube import Object


def matches(expression: Object, labels: dict[str, str]) -> bool:
    among = labels.get(expression["key"]) in expression.get("values", [])
    there = expression["key"] in labels
    return {"In": among, "NotIn": not among, "Exists": there, "DoesNotExist": not there}[expression["operator"]]


def tolerates(toleration: Object, taint: Object) -> bool:
    return (toleration.get("effect", "") in ("", taint["effect"]) and toleration.get("key", "") in ("", taint["key"])
            and (toleration.get("operator") == "Exists" or toleration.get("value", "") == taint.get("value", "")))


def fits(spec: Object, added: dict[str, str], node: Object) -> bool:
    labels = node["metadata"].get("labels", {})
    selector = {**added, "kubevirt.io/schedulable": "true", **spec.get("nodeSelector", {})}  # the VM's own wins
    required = spec.get("affinity", {}).get("nodeAffinity", {}).get("requiredDuringSchedulingIgnoredDuringExecution")
    terms = required["nodeSelectorTerms"] if required else [{}]
    taints = [taint for taint in node["spec"].get("taints", []) if taint["effect"] != "PreferNoSchedule"]
    return (not node["spec"].get("unschedulable")
            and all(labels.get(key) == value for key, value in selector.items())
            and any(all(matches(each, labels) for each in term.get("matchExpressions", [])) for term in terms)
            and all(any(tolerates(each, taint) for each in spec.get("tolerations", [])) for taint in taints))
