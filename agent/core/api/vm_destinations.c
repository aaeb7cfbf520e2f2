#include "agent/core/api/vm_destinations.h"

#include "planner/core/elsewhere.h"
#include "planner/core/model/migration.h"
#include "planner/core/model/rekey.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static bool is_shut_off(const json_t *vm)
{
    return json_path_equals(vm, "state", "stopped");
}

/* A manager moves its VMs with its own settings. */
static bool needs_disk_copy(const json_t *vm)
{
    return json_integer_at_path(vm, "local_disk_mib") > 0 && text_at(vm, "carrier") == NULL;
}

/* The planner cannot change signed settings, so the connections are chosen here. */
static json_t *make_parameters(const json_t *vm)
{
    struct migration_choice how = {.storage = MIGRATE_STORAGE_ALL};
    const struct rekey_vm size = {.memory_mib = json_integer_at_path(vm, "memory_mib"),
                                  .machine = text_at(vm, "machine"),
                                  .qemu = text_at(vm, "qemu")};
    if (!needs_disk_copy(vm))
        return json_null();
    if (is_shut_off(vm))
        how.mode = MIGRATE_OFFLINE;
    else
        how.auto_converge = true;
    rekey_avoid(&how, &size, true);
    return migration_request(&how);
}

/* `objection` has "code", "message" and "relax", or is NULL. */
static json_t *make_destination(const json_t *vm, const char *host, bool is_possible,
                                const json_t *objection)
{
    const char *action = "migrate";
    if (is_shut_off(vm) && (!needs_disk_copy(vm) || json_path_equals(vm, "host", host)))
        action = "start";
    return json_pack("{s:s, s:n, s:b, s:s, s:s?, s:s?, s:s?}", "host", host, "rank", "possible",
                     is_possible, "action", action, "code", text_at(objection, "code"), "message",
                     text_at(objection, "message"), "remedy", text_at(objection, "relax"));
}

/* A start copies no disks, so it prefers the host that has them. Returns a new list. */
static json_t *order_ranking(const json_t *vm, const json_t *placement)
{
    json_t *ranking = json_array();
    JSON_EACH (row, json_at(placement, "ranking")) {
        if (needs_disk_copy(vm) && json_path_equals(row, "host", text_of(vm, "host")))
            json_array_insert(ranking, 0, row);
        else
            json_array_append(ranking, row);
    }
    return ranking;
}

static void add_ranked(const json_t *vm, const json_t *placement, json_t *by_host)
{
    _cleanup_json_ json_t *ranking =
        is_shut_off(vm) ? order_ranking(vm, placement) : json_incref(json_at(placement, "ranking"));
    JSON_EACH_AT (i, row, ranking) {
        json_t *to = make_destination(vm, text_of(row, "host"), true, NULL);
        json_put_integer(to, "rank", i + 1);
        json_put_text(to, "message", text_at(row, "drawback"));
        json_object_set(to, "cpu_percent", json_at(row, "cpu_percent"));
        json_object_set(to, "memory_percent", json_at(row, "memory_percent"));
        json_object_set_new(by_host, text_of(row, "host"), to);
    }
}

static void add_if_missing(const json_t *vm, const json_t *objection, bool is_possible,
                           json_t *by_host)
{
    const char *host = text_of(objection, "host");
    if (json_object_get(by_host, host) == NULL)
        json_object_set_new(by_host, host, make_destination(vm, host, is_possible, objection));
}

/* `places` has only the hard limits. The placement also rejects hosts for reasons that a user may
 * override, such as a policy or a temperature. */
static void add_unranked(const json_t *vm, const json_t *places, const json_t *placement,
                         json_t *by_host)
{
    const json_t *rejected = json_at(placement, "rejected");
    JSON_EACH (place, places) {
        if (!json_path_is_true(place, "possible"))
            continue;
        const json_t *advice = json_find_object_by_string(rejected, "host", text_of(place, "host"));
        add_if_missing(vm, advice != NULL ? advice : place, true, by_host);
    }
    JSON_EACH (place, places)
        add_if_missing(vm, place, false, by_host);
    JSON_EACH (rejection, rejected)
        add_if_missing(vm, rejection, false, by_host);
}

void vm_destinations_add(struct model *m, const json_t *vm, const json_t *placement, json_t *answer)
{
    _cleanup_json_ json_t *by_host = json_object(), *places = NULL;
    int index = model_find_vm(m, text_of(vm, "uuid"));
    if (index != MODEL_NONE && !is_shut_off(vm))
        places = elsewhere_list_places(m, index, needs_disk_copy(vm));
    add_ranked(vm, placement, by_host);
    add_unranked(vm, places, placement, by_host);
    if (!is_shut_off(vm))
        json_object_del(by_host, text_of(vm, "host"));

    json_t *destinations = json_put_array(answer, "destinations");
    JSON_EACH_MEMBER (host, to, by_host)
        json_array_append(destinations, to);
    json_object_set_new(answer, "parameters", make_parameters(vm));
    json_t *warnings = json_put_array(answer, "warnings");
    json_array_extend(warnings, json_at(placement, "warnings"));
    if (text_at(placement, "error") != NULL)
        json_array_append_new(
            warnings, json_sprintf("the hosts are not ranked: %s", text_at(placement, "error")));
}
