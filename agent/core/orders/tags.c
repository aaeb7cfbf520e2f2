#include "agent/core/orders/tags.h"

#include "proto/base/failure_domain.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"

const char *tags_get(const struct settings *settings, enum tag_kind kind, const char *id,
                     const char *key)
{
    if (id == NULL || settings_get_usage(settings).tags == 0)
        return NULL;
    _cleanup_(freep) char *setting = tag_setting(kind, id, key);
    return settings_get(settings, setting);
}

const char *tags_get_effective(const struct settings *settings, enum tag_kind kind, const char *id,
                               Skein__Tag *const *own, size_t n_own, const char *key)
{
    const char *value = tags_get(settings, kind, id, key);
    for (size_t i = 0; value == NULL && i < n_own; i++)
        if (text_is(own[i]->key, key))
            value = own[i]->value;
    return value;
}

const char *tags_get_for_vm(const struct settings *settings, const Skein__VmDetail *vm,
                            const char *key)
{
    return tags_get_effective(settings, TAG_VM, vm->uuid, vm->tags, vm->n_tags, key);
}

size_t tags_list(const struct settings *settings, enum tag_kind kind, const char *id,
                 const struct settings_entry **ret)
{
    *ret = NULL;
    if (id == NULL || settings_get_usage(settings).tags == 0)
        return 0;
    _cleanup_(freep) char *prefix = tag_setting(kind, id, "");
    return settings_list_prefix(settings, prefix, ret);
}

const char *tags_key_of(const struct settings_entry *tag)
{
    return strchr(tag->value->key, '/') + 1;
}

static void set_tag(Skein__VmDetail *vm, const char *key, const char *value)
{
    size_t i = 0;
    while (i < vm->n_tags && (vm->tags[i]->key == NULL || strcmp(vm->tags[i]->key, key) != 0))
        i++;
    if (i == vm->n_tags) {
        vm->tags = xrealloc(vm->tags, ++vm->n_tags, sizeof(Skein__Tag *));
        vm->tags[i] = codec_new_message(&skein__tag__descriptor);
        vm->tags[i]->key = xstrdup(key);
    }
    replace_copy(&vm->tags[i]->value, value);
}

Skein__VmDetail *tags_add_to_vm(const struct settings *settings, const Skein__VmDetail *vm)
{
    const struct settings_entry *tags;
    size_t n = tags_list(settings, TAG_VM, vm->uuid, &tags);
    Skein__VmDetail *copy = NULL;
    for (size_t i = 0; i < n; i++) {
        if (tags_key_of(&tags[i])[0] == '\0')
            continue;
        if (copy == NULL)
            copy = CODEC_COPY(vm);
        set_tag(copy, tags_key_of(&tags[i]), tags[i].value->setting);
    }
    return copy;
}

/* ---- tags that configure a host ---- */

Skein__SensorSettings tags_get_sensor_settings(const struct settings *settings, const char *host)
{
    Skein__SensorSettings sensors = SKEIN__SENSOR_SETTINGS__INIT;
    sensors.cpu = (char *)tags_get(settings, TAG_HOST, host, TAG_SENSOR_CPU);
    sensors.inlet = (char *)tags_get(settings, TAG_HOST, host, TAG_SENSOR_INLET);
    sensors.outlet = (char *)tags_get(settings, TAG_HOST, host, TAG_SENSOR_OUTLET);
    sensors.watts = (char *)tags_get(settings, TAG_HOST, host, TAG_SENSOR_WATTS);
    sensors.ignore = (char *)tags_get(settings, TAG_HOST, host, TAG_SENSORS_IGNORE);
    return sensors;
}

char *tags_copy_failure_domain(const struct settings *settings, const char *host)
{
    const char *path = tags_get(settings, TAG_HOST, host, TAG_FAILURE_DOMAIN);
    if (path == NULL)
        return NULL;
    _cleanup_(freep) char *setting = tag_setting(TAG_HOST, host, TAG_FAILURE_DOMAIN);
    if ((settings_vote(settings, setting)->roles & TRUST_ADMIN) == 0)
        return NULL;
    return failure_domain_normalize(path);
}

/* ---- approval rules ---- */

struct tagged {
    enum tag_kind kind;
    const char *id;
    Skein__Tag *const *local;
    size_t n_local;
};

static bool has_all(const struct settings *settings, const struct tagged *t,
                    const struct gate_tag *wanted, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        bool found = text_is(tags_get(settings, t->kind, t->id, wanted[i].key), wanted[i].value);
        for (size_t k = 0; !found && k < t->n_local; k++)
            found = text_is(t->local[k]->key, wanted[i].key) &&
                    text_is(t->local[k]->value, wanted[i].value);
        if (!found)
            return false;
    }
    return true;
}

bool tags_vm_matches(const struct settings *settings, const struct gate_rule *rule,
                     const Skein__VmDetail *vm)
{
    struct tagged t = {.kind = TAG_VM};
    if (vm != NULL)
        t = (struct tagged){TAG_VM, vm->uuid, vm->tags, vm->n_tags};
    return has_all(settings, &t, rule->tags, rule->n_tags);
}

bool tags_host_matches(const struct settings *settings, const struct gate_rule *rule,
                       const char *name, const Skein__HostCapability *host)
{
    struct tagged t = {.kind = TAG_HOST, .id = name};
    if (host != NULL)
        t = (struct tagged){TAG_HOST, name, host->tags, host->n_tags};
    return has_all(settings, &t, rule->host_tags, rule->n_host_tags);
}
