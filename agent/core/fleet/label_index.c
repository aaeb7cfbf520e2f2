#include "agent/core/fleet/label_index.h"

#include <ctype.h>

#include "proto/base/endpoint.h"
#include "proto/base/names.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"

/* How a name is matched. The value is the first character of the name's key in the index. A key
 * that matches several hosts or VMs maps to JSON null. */
enum alias {
    EXACT = '=',
    ANY_CASE = '~',
    WITHOUT_DOMAIN = '<', /* the first part of a host's fully qualified name */
};

static char *key_of(enum alias alias, const char *name)
{
    char *key = xasprintf("%c%s", alias, name);
    for (char *c = key; alias != EXACT && *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    return key;
}

static void add(json_t *index, enum alias alias, const char *name, const char *subject)
{
    _cleanup_(freep) char *key = key_of(alias, name);
    const json_t *known = json_object_get(index, key);
    if (known == NULL)
        json_object_set_new(index, key, json_string(subject));
    else if (json_is_string(known) && strcmp(json_string_value(known), subject) != 0)
        json_object_set_new(index, key, json_null());
}

static const json_t *get(const json_t *index, enum alias alias, const char *name)
{
    _cleanup_(freep) char *key = key_of(alias, name);
    return json_object_get(index, key);
}

/* Returns the name without its DNS domain, or NULL if it has none. The caller frees the result. */
static char *without_domain(const char *name)
{
    if (strchr(name, '.') == NULL || address_is_ip(name))
        return NULL;
    return xasprintf("%.*s", (int)strcspn(name, "."), name);
}

json_t *label_build_host_index(const struct view *view)
{
    json_t *index = json_object();
    FOR_EACH_VIEW_HOST (h, view) {
        _cleanup_(freep) char *short_name = without_domain(h->name), *address = NULL;
        add(index, EXACT, h->name, h->name);
        add(index, ANY_CASE, h->name, h->name);
        if (short_name != NULL)
            add(index, WITHOUT_DOMAIN, short_name, h->name);
        if (h->capability == NULL || h->capability->mesh_address == NULL)
            continue;
        address = address_extract_host(h->capability->mesh_address);
        add(index, ANY_CASE, address, h->name);
    }
    return index;
}

json_t *label_build_vm_index(const struct view *view)
{
    json_t *index = json_object();
    FOR_EACH_VIEW_HOST (h, view) {
        for (size_t k = 0; k < h->n_vms; k++) {
            const Skein__VmDetail *vm = h->vms[k];
            if (vm->uuid == NULL || vm->name == NULL)
                continue;
            add(index, EXACT, vm->name, vm->uuid);
            add(index, ANY_CASE, vm->name, vm->uuid);
            add(index, ANY_CASE, vm->uuid, vm->uuid);
        }
    }
    return index;
}

const char *label_find_host(const json_t *index, const char *label)
{
    _cleanup_(freep) char *name = address_extract_host(label), *short_name = without_domain(name);
    const json_t *found = get(index, EXACT, name);
    if (found == NULL)
        found = get(index, ANY_CASE, name);
    if (found == NULL)
        found = short_name != NULL ? get(index, ANY_CASE, short_name)
                                   : get(index, WITHOUT_DOMAIN, name);
    return json_string_value(found);
}

const char *label_find_vm(const json_t *index, const char *label)
{
    _cleanup_(freep) char *name = text_trim(xstrdup(label));
    const json_t *found = get(index, EXACT, label);
    return json_string_value(found != NULL ? found : get(index, ANY_CASE, name));
}
