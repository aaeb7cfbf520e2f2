/* rules.c - translates Nova's constraints into placement rules.
 *
 * The rules describe what Nova's scheduler will ask of a destination, so that no plan is made that
 * Nova refuses. The API does not say which filters are switched on: a rule about hosts holds for
 * the servers that keep to it where they are. So no server is ever moved for such a rule's sake. */

#include "agent/io/managers/facts.h"
#include "agent/io/managers/nova/books.h"
#include "agent/io/managers/nova/server.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define AGGREGATE_SCOPE "aggregate_instance_extra_specs:"
#define TENANTS "filter_tenant_id" /* so begin the keys that keep an aggregate for projects */
#define ZONE "availability_zone"

static void add_rule_vm(Skein__ManagerRule *rule, const char *id)
{
    facts_add_text(&rule->vms, &rule->n_vms, "%s", id);
}

/* Members may not go where as many as `most` are. Where one is the most, anti-affinity says that of
 * those that run; but Nova counts the others, too. */
static void add_full_hosts(const json_t *members, const char *group, int64_t most,
                           Skein__ManagerFacts *facts)
{
    _cleanup_json_ json_t *counts = json_object();
    JSON_EACH_MEMBER (id, server, members)
        if (most > 1 || !nova_server_runs(server))
            json_count_up(counts, json_string_by_key(server, SERVER_HOST));
    JSON_EACH_MEMBER (host, count, counts) {
        if (json_integer_value(count) < most)
            continue;
        _cleanup_(freep) char *name = xasprintf("%s is full on %s", group, host);
        Skein__ManagerRule *rule = NULL;
        JSON_EACH_MEMBER (id, server, members) {
            if (json_path_equals(server, SERVER_HOST, host))
                continue;
            if (rule == NULL) {
                rule = facts_add_rule(facts, name, "not-on", true);
                facts_add_text(&rule->hosts, &rule->n_hosts, "%s", host);
            }
            add_rule_vm(rule, id);
        }
    }
}

/* Nova moves one server at a time, and each only to where its group is: nowhere. */
static void tie(const json_t *members, const char *group, Skein__ManagerFacts *facts)
{
    for (size_t i = 0; i < facts->n_vms; i++) {
        Skein__VmDetail *vm = facts->vms[i]->vm;
        if (json_object_get(members, vm->uuid) != NULL)
            facts_add_text(
                &vm->blockers, &vm->n_blockers,
                "MANAGER_REFUSES: Nova's scheduler does not migrate members of the affinity group "
                "%.36s; use soft-affinity for servers that need to migrate",
                group);
    }
}

static json_t *members_of(const json_t *group, const json_t *servers)
{
    json_t *members = json_object();
    JSON_EACH (member, json_object_get(group, "members")) {
        const char *id = json_string_value(member);
        if (id != NULL)
            json_object_set(members, id, json_object_get(servers, id));
    }
    return members;
}

/* From 2.64 on one policy, before it a list of one. */
static const char *policy_of(const json_t *group)
{
    const char *old = json_string_value(json_array_get(json_object_get(group, "policies"), 0));
    return old != NULL ? old : json_string_by_key(group, "policy");
}

static void add_group(const json_t *group, const json_t *servers, Skein__ManagerFacts *facts)
{
    _cleanup_json_ json_t *members = members_of(group, servers);
    _cleanup_(freep) char *name =
        xasprintf("server group %.60s (%.8s)", json_string_by_key(group, "name"),
                  json_string_by_key(group, "id"));
    const char *policy = policy_of(group);
    bool must = strncmp(policy, "soft-", 5) != 0;
    const char *type = must ? policy : policy + 5;
    bool apart = strcmp(type, "anti-affinity") == 0;
    int64_t most =
        MAX(json_integer_at_path(json_object_get(group, "rules"), "max_server_per_host"), 1);
    if (!apart && strcmp(type, "affinity") != 0)
        return;
    if (must && apart)
        add_full_hosts(members, name, most, facts);
    else if (must)
        tie(members, json_string_by_key(group, "id"), facts);
    if (most > 1 || json_object_size(members) < 2)
        return;
    Skein__ManagerRule *rule = facts_add_rule(facts, name, type, must);
    JSON_EACH_MEMBER (id, server, members)
        add_rule_vm(rule, id);
}

struct places {
    json_t *hosts; /* {host: {key: {value: true}}}: its aggregates' metadata, and its zone */
    json_t *any;   /* {key: {value: true}}: of all hosts together */
    json_t *made;  /* {a rule's name: its index in the facts; -1: every host will do} */
    Skein__ManagerFacts *facts;
};

/* "a, b" are two values. */
static void note_values(struct places *p, const char *host, const char *key, const char *values)
{
    json_t *metadata = json_object_get(p->hosts, host);
    if (metadata == NULL)
        return;
    if (strncmp(key, TENANTS, strlen(TENANTS)) == 0)
        key = TENANTS;
    _cleanup_(freep) char *copy = xstrdup(values);
    char *rest = NULL;
    for (char *v = strtok_r(copy, ",", &rest); v != NULL; v = strtok_r(NULL, ",", &rest)) {
        v += strspn(v, " ");
        for (size_t n = strlen(v); n > 0 && v[n - 1] == ' '; n--)
            v[n - 1] = '\0';
        json_object_set_new(json_put_object(metadata, key), v, json_true());
        json_object_set_new(json_put_object(p->any, key), v, json_true());
    }
}

static void note_aggregate(struct places *p, const json_t *aggregate)
{
    json_t *metadata = json_object_get(aggregate, "metadata");
    JSON_EACH (host, json_object_get(aggregate, "hosts"))
        JSON_EACH_MEMBER (key, value, metadata)
            if (json_is_string(host) && json_is_string(value))
                note_values(p, json_string_value(host), key, json_string_value(value));
}

/* values: a host's, of one key; NULL: it has none. */
typedef bool fits_fn(const json_t *values, const char *wanted);

static bool has_value(const json_t *values, const char *wanted)
{
    return json_object_get(values, wanted) != NULL;
}

static bool is_open_to(const json_t *tenants, const char *tenant)
{
    return tenants == NULL || has_value(tenants, tenant);
}

/* A value, "s== a" or "<or> a <or> b". No host meets another operator: it is left to Nova. */
static bool meets_spec(const json_t *values, const char *spec)
{
    if (strncmp(spec, "<or> ", 5) != 0 && strncmp(spec, "s== ", 4) != 0)
        return has_value(values, spec);
    _cleanup_(freep) char *copy = xstrdup(spec + 4);
    char *rest = NULL;
    for (char *w = strtok_r(copy, " ", &rest); w != NULL; w = strtok_r(NULL, " ", &rest))
        if (has_value(values, w))
            return true;
    return false;
}

struct demand {
    const char *key, *wanted;
    fits_fn *fits;
};

static bool meets(const json_t *metadata, const struct demand *d)
{
    return d->fits(json_object_get(metadata, d->key), d->wanted);
}

static int64_t make_run_on(struct places *p, const char *name, const struct demand *d)
{
    bool all = true;
    JSON_EACH_MEMBER (host, metadata, p->hosts)
        all &= meets(metadata, d);
    if (all)
        return -1;
    Skein__ManagerRule *rule = facts_add_rule(p->facts, name, "run-on", true);
    JSON_EACH_MEMBER (host, metadata, p->hosts)
        if (meets(metadata, d))
            facts_add_text(&rule->hosts, &rule->n_hosts, "%s", host);
    return (int64_t)p->facts->n_rules - 1;
}

/* Takes name, which says all of the demand: servers with the same share a rule. */
static void keep_to(struct places *p, const json_t *server, char *name, struct demand d)
{
    const json_t *home = json_object_get(p->hosts, json_string_by_key(server, SERVER_HOST));
    if (home != NULL && meets(home, &d)) {
        if (json_object_get(p->made, name) == NULL)
            json_object_set_new_nocheck(p->made, name, json_integer(make_run_on(p, name, &d)));
        json_int_t rule = json_integer_value(json_object_get(p->made, name));
        if (rule >= 0)
            add_rule_vm(p->facts->rules[rule], json_string_by_key(server, "id"));
    }
    free(name);
}

static void place(struct places *p, const json_t *server)
{
    /* Up to 2.95 Nova does not say whether the server was asked for in its zone. */
    json_t *home = json_object_get(p->hosts, json_string_by_key(server, SERVER_HOST));
    const char *zone = json_object_iter_key(json_object_iter(json_object_get(home, ZONE)));
    if (zone != NULL)
        keep_to(p, server, facts_text("availability zone %s", zone),
                (struct demand){ZONE, zone, has_value});

    const char *tenant = json_string_by_key(server, "tenant_id");
    keep_to(p, server,
            has_value(json_object_get(p->any, TENANTS), tenant)
                ? facts_text("hosts that are open to project %s", tenant)
                : facts_text("hosts that are open to all projects"),
            (struct demand){TENANTS, tenant, is_open_to});

    JSON_EACH_MEMBER (key, spec, nova_server_specs(server)) {
        const char *wanted = json_string_value(spec);
        bool scoped = strncmp(key, AGGREGATE_SCOPE, strlen(AGGREGATE_SCOPE)) == 0;
        if (wanted == NULL || (!scoped && strchr(key, ':') != NULL))
            continue;
        const char *name = key + (scoped ? strlen(AGGREGATE_SCOPE) : 0);
        keep_to(p, server, facts_text("aggregates with %s=%s", name, wanted),
                (struct demand){name, wanted, meets_spec});
    }
}

void nova_books_add_rules(const struct nova_books *books, Skein__ManagerFacts *facts)
{
    _cleanup_json_ json_t *hosts = json_object(), *any = json_object(), *made = json_object();
    struct places p = {hosts, any, made, facts};
    JSON_EACH (each, books->groups) {
        /* Pages by offset overlap when a group is made meanwhile. */
        if (json_object_get(made, json_string_by_key(each, "id")) == NULL)
            add_group(each, books->servers, facts);
        json_object_set_new(made, json_string_by_key(each, "id"), json_integer(-1));
    }
    JSON_EACH (each, books->services) {
        json_put_object(hosts, json_string_by_key(each, "host"));
        note_values(&p, json_string_by_key(each, "host"), ZONE, json_string_by_key(each, "zone"));
    }
    JSON_EACH (each, books->aggregates)
        note_aggregate(&p, each);
    JSON_EACH_MEMBER (id, each, books->servers)
        place(&p, each);
}
