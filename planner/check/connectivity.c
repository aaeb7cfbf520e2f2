#include "planner/check/connectivity.h"

#include "proto/base/texts.h"
#include "proto/json_read.h"

static const json_t *find_network(const json_t *host, const char *name)
{
    return json_find_object_by_string(json_object_get(host, "connectivity"), "name", name);
}

static bool has(const json_t *object, const char *key, const char *value)
{
    return text_is(json_string_value(json_object_get(object, key)), value);
}

static bool loses_gateway(const json_t *here, const json_t *there)
{
    const json_t *used = json_object_get(here, "gateways");
    const json_t *offered = json_object_get(there, "gateways");
    if (json_array_size(used) == 0 ||
        !(has(here, "forward", "nat") || has(here, "forward", "route")))
        return false;
    JSON_EACH (address, used)
        if (json_list_contains(offered, json_string_value(address)))
            return false;
    return json_array_size(offered) > 0 || has(there, "uplink", "up");
}

static const char *network_problem(const json_t *here, const json_t *there)
{
    if (json_is_string(json_object_get(there, "silent_guest")))
        return "another guest on the VM's network stopped answering when it moved to the "
               "destination";
    if (!has(here, "uplink", "up"))
        return loses_gateway(here, there)
                   ? "a network of the VM has another subnet on the destination"
                   : NULL;
    if (has(there, "uplink", "down") || has(there, "uplink", "none"))
        return "a network of the VM has no working uplink on the destination";
    return NULL;
}

const char *connectivity_problem(const struct w_vm *vm, const json_t *from, const json_t *to)
{
    if (json_object_get(to, "connectivity") == NULL || json_list_contains(vm->accepted, "networks"))
        return NULL;
    /* A restarted VM has no connection to lose, and another site may map the network's name. */
    if (has(from, "state", "maintenance") || has(from, "state", "offline") ||
        has(vm->json, "state", "crashed") ||
        !texts_equal(text_at(from, "site"), text_at(to, "site")))
        return NULL;
    JSON_EACH (item, json_object_get(vm->json, "networks")) {
        const char *name = or_empty(json_string_value(item));
        const char *problem = network_problem(find_network(from, name), find_network(to, name));
        if (problem != NULL)
            return problem;
    }
    return NULL;
}
