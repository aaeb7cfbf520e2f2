#include "agent/io/managers/nova/books.h"

#include <strings.h>

#include "agent/io/managers/facts.h"
#include "agent/io/managers/nova/migration.h"
#include "agent/io/managers/nova/server.h"
#include "proto/json_read.h"

#define SPEC_SCOPE "skein:" /* of a flavor's extra specs that are meant for us */
#define TAGS_MAX 64         /* as of a definition's */

void nova_books_enter(json_t *servers, const json_t *list)
{
    JSON_EACH (server, list) {
        const char *id = json_string_by_key(server, "id");
        if (!uuid_is_valid(id) || json_path_equals(server, SERVER_HOST, "") ||
            json_path_equals(server, "status", "DELETED") ||
            json_path_equals(server, "status", "SOFT_DELETED"))
            json_object_del(servers, id);
        else
            json_object_set_new(servers, id, nova_server_essence(server));
    }
}

bool nova_service_is_ours(const json_t *service)
{
    return json_path_equals(service, "status", "disabled") &&
           strncmp(json_string_by_key(service, "disabled_reason"), NOVA_MARK, strlen(NOVA_MARK)) ==
               0;
}

static void add_host(Skein__ManagerFacts *facts, const json_t *service)
{
    Skein__ManagerHost *host = facts_add_host(facts, json_string_by_key(service, "host"));
    const char *reason = json_string_by_key(service, "disabled_reason");
    if (json_path_equals(service, "status", "UNKNOWN")) {
        host->closed = facts_text("its Nova cell is not responding");
    } else if (json_is_true(json_object_get(service, "forced_down"))) {
        host->closed = facts_text("its compute service is forced down");
    } else if (!json_path_equals(service, "state", "up")) {
        host->closed = facts_text("its compute service is down");
    } else if (!json_path_equals(service, "status", "enabled")) {
        host->closed =
            facts_text("its compute service is disabled%s%s", reason[0] ? ": " : "", reason);
        host->has_ours = host->ours = nova_service_is_ours(service);
    }
}

/* Tags decide on gates and standing orders, so they come from what admins set: a server's own tags
 * and metadata are its tenant's. */
static void add_tags(Skein__VmDetail *vm, const json_t *server)
{
    const char *flavor = json_string_by_key(json_object_get(server, "flavor"), "original_name");
    if (flavor[0] != '\0')
        facts_add_tag(&vm->tags, &vm->n_tags, "flavor", flavor);
    JSON_EACH_MEMBER (key, spec, nova_server_specs(server)) {
        const char *value = json_string_value(spec);
        if (strncmp(key, SPEC_SCOPE, strlen(SPEC_SCOPE)) != 0 || value == NULL)
            continue;
        const char *name = key + strlen(SPEC_SCOPE);
        if (strcmp(name, "postcopy") == 0)
            vm->has_postcopy_allowed = vm->postcopy_allowed = strcasecmp(value, "true") == 0;
        else if (name[0] != '\0' && strcmp(name, "flavor") != 0 && vm->n_tags < TAGS_MAX)
            facts_add_tag(&vm->tags, &vm->n_tags, name, value);
    }
}

static void add_vm(Skein__ManagerFacts *facts, const json_t *server, const json_t *migrations)
{
    const char *id = json_string_by_key(server, "id"), *busy = nova_server_busy(server);
    Skein__ManagerVm *entry = facts_add_vm(facts, id, json_string_by_key(server, SERVER_HOST));
    Skein__VmDetail *vm = entry->vm;
    _cleanup_(freep) char *refusal = nova_server_refusal(server);
    if (!json_path_equals(server, "name", ""))
        vm->name = facts_text("%s", json_string_by_key(server, "name"));
    if (!json_path_equals(server, "tenant_id", ""))
        vm->owner = facts_text("%s", json_string_by_key(server, "tenant_id"));
    add_tags(vm, server);
    /* Nova 33 migrates a vTPM only with this flavor setting, and earlier releases never do. */
    entry->has_refuses_tpm = entry->refuses_tpm =
        !json_path_equals(nova_server_specs(server), "hw:tpm_secret_security", "host");
    if (refusal != NULL)
        facts_add_text(&vm->blockers, &vm->n_blockers, "MANAGER_REFUSES: %s", refusal);
    if (busy == NULL)
        return;
    const char *to = nova_migration_destination(migrations, id);
    entry->busy = facts_text("%s", busy);
    if (to[0] != '\0' && !json_path_equals(server, SERVER_HOST, to))
        entry->to = facts_text("%s", to);
}

Skein__ManagerFacts *nova_books_facts(const struct nova_books *books)
{
    Skein__ManagerFacts *facts = facts_new();
    JSON_EACH (each, books->services)
        if (!json_path_equals(each, "host", ""))
            add_host(facts, each);
    JSON_EACH_MEMBER (id, each, books->servers)
        add_vm(facts, each, books->migrations);
    nova_books_add_rules(books, facts);
    return facts;
}
