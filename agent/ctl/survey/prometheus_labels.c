#include "agent/ctl/survey/prometheus_labels.h"

#include <ctype.h>

#include "proto/json_read.h"
#include "proto/json_write.h"

/* Returns the text in lower case, without a port. To be freed. */
static char *to_address(const char *text)
{
    char *address = xstrdup(text + (text[0] == '['));
    bool is_ipv6 = strchr(address, ':') != strrchr(address, ':');
    address[strcspn(address, is_ipv6 ? "]" : ":")] = '\0';
    for (char *c = address; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return address;
}

static void cut_domain(char *address)
{
    if (!consists_of(address, DIGITS ".", SIZE_MAX))
        address[strcspn(address, ".")] = '\0';
}

static int look_up(const struct labels *l, const char *address)
{
    const json_t *index = json_object_get(l->hosts, address);
    return index != NULL ? (int)json_integer_value(index) : -1;
}

static void add_address(struct labels *l, const char *address, int host)
{
    bool is_taken = json_object_get(l->hosts, address) != NULL && look_up(l, address) != host;
    json_put_integer(l->hosts, address, is_taken ? -1 : host);
}

void labels_init(struct labels *l, const struct import *im)
{
    *l = (struct labels){im, json_object(), json_object()};
    JSON_EACH_AT (i, host, json_at(im->trace->base, "hosts")) {
        _cleanup_(freep) char *address = to_address(text_of(host, "name"));
        add_address(l, address, (int)i);
        cut_domain(address);
        add_address(l, address, (int)i);
    }
}

void labels_done(struct labels *l)
{
    json_decref(l->hosts);
    json_decref(l->votes);
}

static int find_by_address(const struct labels *l, const char *text)
{
    static const char *const bmc_words[] = {"bmc",  "ipmi", "ilo", "idrac",
                                            "drac", "mgmt", "oob", NULL};
    _cleanup_(freep) char *address = to_address(text);
    if (look_up(l, address) < 0)
        cut_domain(address);
    char *first = strchr(address, '-'), *last = strrchr(address, '-');
    if (look_up(l, address) >= 0 || first == NULL || last == NULL)
        return look_up(l, address);
    if (texts_contain(bmc_words, last + 1)) {
        *last = '\0';
        return look_up(l, address);
    }
    *first = '\0';
    return texts_contain(bmc_words, address) ? look_up(l, first + 1) : -1;
}

int labels_find_host(const struct labels *l, const json_t *labels)
{
    static const char *const keys[] = {"host", "hostname", "node", "nodename", "instance"};
    int host = -1;
    for (size_t i = 0; i < ARRAY_SIZE(keys) && host < 0; i++)
        if (text_at(labels, keys[i]) != NULL)
            host = find_by_address(l, text_at(labels, keys[i]));
    return host;
}

const char *labels_get_host_name(const struct labels *l, int host)
{
    return text_at(json_array_get(json_at(l->import->trace->base, "hosts"), (size_t)host), "name");
}

int labels_find_vm(const struct labels *l, const json_t *labels, const char **ret_name)
{
    static const char *const keys[] = {"uuid", "domain", "vm", "name"};
    const char *host = labels_get_host_name(l, labels_find_host(l, labels));
    int vm = IMPORT_UNKNOWN_VM;
    *ret_name = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(keys) && vm < 0; i++) {
        if (text_at(labels, keys[i]) == NULL)
            continue;
        *ret_name = text_at(labels, keys[i]);
        vm = import_find_vm(l->import, *ret_name, host);
    }
    if (*ret_name != NULL)
        return vm;
    /* A user's query can have the name in any label. */
    JSON_EACH_MEMBER (key, value, labels) {
        vm = import_find_vm(l->import, json_string_value(value), host);
        if (vm >= 0) {
            *ret_name = json_string_value(value);
            return vm;
        }
    }
    return IMPORT_UNKNOWN_VM;
}

void labels_note_location(struct labels *l, const json_t *labels)
{
    const char *name;
    int vm = labels_find_vm(l, labels, &name);
    if (labels_find_host(l, labels) >= 0 || text_at(labels, "instance") == NULL)
        return;
    _cleanup_(freep) char *address = to_address(text_of(labels, "instance"));
    json_count_up(json_put_object(l->votes, address),
                  text_of(import_get_vm(l->import, vm), "host"));
}

void labels_resolve_addresses(struct labels *l)
{
    JSON_EACH_MEMBER (address, counts, l->votes) {
        json_int_t total = 0;
        JSON_EACH_MEMBER (host, count, counts)
            total += json_integer_value(count);
        JSON_EACH_MEMBER (host, count, counts)
            if (2 * json_integer_value(count) > total)
                add_address(l, address, find_by_address(l, host));
    }
}
