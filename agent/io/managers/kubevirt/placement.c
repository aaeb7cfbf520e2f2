#include "agent/io/managers/kubevirt/placement.h"

#include "proto/base/texts.h"

/* Labels that KubeVirt gives to nodes; a model, a feature or a vendor follows. */
#define CPU_MODEL "cpu-model.node.kubevirt.io/"
#define CPU_FEATURE "cpu-feature.node.kubevirt.io/"
#define CPU_VENDOR "cpu-vendor.node.kubevirt.io/"
#define HOST_MODEL "host-model-cpu.node.kubevirt.io/"
#define HOST_FEATURE "host-model-required-features.node.kubevirt.io/"
#define TAKES_MODEL "cpu-model-migration.node.kubevirt.io/"
#define MACHINE_TYPE "machine-type.node.kubevirt.io/"
#define CLOCK_RATE "scheduling.node.kubevirt.io/tsc-frequency-"

const char *placement_closed(const json_t *node)
{
    const char *schedulable = kube_label(node, "kubevirt.io/schedulable");
    if (json_is_true(json_at(node, "spec.unschedulable")))
        return "the node is cordoned";
    if (!json_path_equals(kube_condition(node, "Ready"), "status", "True"))
        return "the node is not ready";
    if (schedulable == NULL)
        return "KubeVirt does not run on the node";
    if (strcmp(schedulable, "true") != 0)
        return "the node is labelled kubevirt.io/schedulable=false";
    if (json_find_object_by_string(json_at(node, "spec.taints"), "key", "kubevirt.io/drain") !=
        NULL)
        return "KubeVirt is draining the node";
    return NULL;
}

/* ---- what is asked ---- */

static void want_label(json_t *labels, const char *prefix, const char *name)
{
    _cleanup_(freep) char *key = xasprintf("%s%s", prefix, name);
    json_object_set_new(labels, key, json_string("true"));
}

/* For each label of home that begins with has, one that begins with wanted. */
static void want_like(json_t *labels, const json_t *home, const char *has, const char *wanted)
{
    json_t *own = json_at(home, "metadata.labels");
    JSON_EACH_MEMBER (key, value, own)
        if (strncmp(key, has, strlen(has)) == 0)
            want_label(labels, wanted, key + strlen(has));
}

/* A host-model VM keeps the CPU model of its first node, which only its pod records. Requiring the
 * current node's model can be stricter than necessary, but never plans a migration that fails. */
static void want_processor(json_t *labels, const json_t *vmi, const json_t *home)
{
    const char *model = text_of(vmi, "spec.domain.cpu.model");
    const json_t *features = json_at(vmi, "spec.domain.cpu.features");
    want_like(labels, home, CPU_VENDOR, CPU_VENDOR);
    if (model[0] != '\0' && strncmp(model, "host-", 5) != 0)
        want_label(labels, CPU_MODEL, model);
    if (strcmp(model, "host-model") == 0) {
        want_like(labels, home, HOST_MODEL, TAKES_MODEL);
        want_like(labels, home, HOST_FEATURE, CPU_FEATURE);
    }
    JSON_EACH (feature, features)
        if (json_path_equals(feature, "policy", "") ||
            json_path_equals(feature, "policy", "require"))
            want_label(labels, CPU_FEATURE, text_of(feature, "name"));
}

/* Not every release of KubeVirt gives and asks for these: the VM's own node tells. */
static void want_as_at_home(json_t *labels, const json_t *home, const char *prefix,
                            const char *name)
{
    _cleanup_(freep) char *key = xasprintf("%s%s", prefix, name);
    if (text_is(kube_label(home, key), "true"))
        want_label(labels, prefix, name);
}

static void want_machine(json_t *labels, const json_t *vmi, const json_t *home)
{
    const char *type = text_of(vmi, "status.machine.type");
    _cleanup_(freep) char *hertz = xasprintf(
        "%lld", (long long)json_integer_value(json_at(vmi, "status.topologyHints.tscFrequency")));
    want_as_at_home(labels, home, MACHINE_TYPE,
                    type[0] != '\0' ? type : text_of(vmi, "spec.domain.machine.type"));
    want_as_at_home(labels, home, CLOCK_RATE, hertz);
    if (json_is_true(json_at(vmi, "spec.domain.cpu.dedicatedCpuPlacement"))) {
        want_as_at_home(labels, home, "", "cpumanager"); /* deprecated by KubeVirt */
        want_as_at_home(labels, home, "kubevirt.io/", "cpumanager");
    }
}

json_t *placement_demands(const json_t *vmi, const json_t *home)
{
    json_t *labels = json_object();
    json_object_update(labels, json_at(vmi, "spec.nodeSelector"));
    if (!json_path_equals(vmi, "spec.architecture", ""))
        json_object_set(labels, "kubernetes.io/arch", json_at(vmi, "spec.architecture"));
    want_processor(labels, vmi, home);
    want_machine(labels, vmi, home);
    return json_pack("{s:o, s:O*, s:O*, s:O*}", "labels", labels, "terms",
                     json_at(vmi,
                             "spec.affinity.nodeAffinity."
                             "requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"),
                     "tolerations", json_at(vmi, "spec.tolerations"), "pages",
                     json_at(vmi, "spec.domain.memory.hugepages.pageSize"));
}

/* ---- whether it is met ---- */

static bool read_integer(const char *text, long long *ret)
{
    char *end;
    if (text == NULL)
        return false;
    *ret = strtoll(text, &end, 10);
    return end != text && *end == '\0';
}

/* value: of the label or field that the expression names; NULL: there is none. */
static bool expression_holds(const json_t *expression, const char *value)
{
    const char *how = text_of(expression, "operator");
    const json_t *values = json_at(expression, "values");
    long long have, bound;
    if (strcmp(how, "In") == 0 || strcmp(how, "NotIn") == 0)
        return (value != NULL && json_list_contains(values, value)) == (how[0] == 'I');
    if (strcmp(how, "Exists") == 0 || strcmp(how, "DoesNotExist") == 0)
        return (value != NULL) == (how[0] == 'E');
    if (!read_integer(value, &have) ||
        !read_integer(json_string_value(json_array_get(values, 0)), &bound))
        return false;
    return strcmp(how, "Gt") == 0 ? have > bound : strcmp(how, "Lt") == 0 && have < bound;
}

static bool expressions_hold(const json_t *expressions, const json_t *object, bool of_fields)
{
    JSON_EACH (expression, expressions) {
        const char *key = text_of(expression, "key");
        if (!expression_holds(expression,
                              of_fields ? text_of(object, key) : kube_label(object, key)))
            return false;
    }
    return true;
}

/* The key of the first of these labels that the object lacks, or NULL. */
static const char *label_lacking(json_t *labels, const json_t *object)
{
    json_t *own = json_at(object, "metadata.labels");
    JSON_EACH_MEMBER (key, value, labels)
        if (!json_equal(value, json_object_get(own, key)))
            return key;
    return NULL;
}

bool placement_selects(const json_t *selector, const json_t *object)
{
    return json_is_object(selector) &&
           label_lacking(json_at(selector, "matchLabels"), object) == NULL &&
           expressions_hold(json_at(selector, "matchExpressions"), object, false);
}

/* One term is enough; an empty one holds for no node. */
static bool a_term_holds(const json_t *terms, const json_t *node)
{
    JSON_EACH (term, terms) {
        const json_t *labels = json_at(term, "matchExpressions");
        const json_t *fields = json_at(term, "matchFields");
        if (json_array_size(labels) + json_array_size(fields) > 0 &&
            expressions_hold(labels, node, false) && expressions_hold(fields, node, true))
            return true;
    }
    return false;
}

static bool is_tolerated(const json_t *taint, const json_t *tolerations)
{
    JSON_EACH (t, tolerations)
        if ((json_path_equals(t, "effect", "") ||
             json_path_equals(t, "effect", text_of(taint, "effect"))) &&
            (json_path_equals(t, "key", "") || json_path_equals(t, "key", text_of(taint, "key"))) &&
            (json_path_equals(t, "operator", "Exists") ||
             json_path_equals(t, "value", text_of(taint, "value"))))
            return true;
    return json_path_equals(taint, "effect", "PreferNoSchedule");
}

char *placement_unmet(const json_t *demands, const json_t *node)
{
    json_t *labels = json_at(demands, "labels");
    const json_t *terms = json_at(demands, "terms"), *taints = json_at(node, "spec.taints");
    const char *lacking = label_lacking(labels, node), *size = text_of(demands, "pages");
    if (lacking != NULL)
        return xasprintf("node selector %s=%s", lacking, json_string_by_key(labels, lacking));
    if (json_is_array(terms) && !a_term_holds(terms, node))
        return xstrdup("node affinity");
    JSON_EACH (taint, taints)
        if (!is_tolerated(taint, json_at(demands, "tolerations")))
            return xasprintf("taint %s%s%s:%s", text_of(taint, "key"),
                             json_path_equals(taint, "value", "") ? "" : "=",
                             text_of(taint, "value"), text_of(taint, "effect"));
    if (size[0] == '\0')
        return NULL;
    _cleanup_(freep) char *pages = xasprintf("hugepages-%s", size);
    bool has = kube_quantity(json_object_get(json_at(node, "status.allocatable"), pages)) > 0;
    return has ? NULL : xasprintf("huge pages of %s", size);
}
