#include "planner/core/model/traits.h"

#include "proto/base/texts.h"
#include "proto/json_read.h"

#define FNV_OFFSET 0xcbf29ce484222325U
#define FNV_PRIME 0x100000001b3U
#define TAG_PREFIX "tags."

struct trait {
    const char *field, *text;
    int64_t number;
};

static uint64_t hash_trait(uint64_t hash, const struct trait *trait)
{
    for (const char *at = or_empty(trait->text); *at != '\0'; at++)
        hash = (hash ^ (unsigned char)*at) * FNV_PRIME;
    hash = (hash ^ (trait->text != NULL ? 0x100U : 0x200U)) * FNV_PRIME;
    return (hash ^ (uint64_t)trait->number) * FNV_PRIME;
}

static uint64_t class_of(const struct trait *traits, size_t n, const struct model_tags *tags,
                         const json_t *fields)
{
    uint64_t hash = FNV_OFFSET;
    JSON_EACH_MEMBER (name, unused, fields) {
        if (starts_with(name, TAG_PREFIX)) {
            hash = hash_trait(hash,
                              &(struct trait){.text = model_tag(tags, name + strlen(TAG_PREFIX))});
            continue;
        }
        const struct trait *trait = FIND_BY_TEXT(traits, n, field, name);
        if (trait == NULL)
            return 0;
        hash = hash_trait(hash, trait);
    }
    return MAX(hash, (uint64_t)1);
}

uint64_t traits_host_class(const struct model_host *host, const json_t *fields)
{
    const struct trait traits[] = {
        {"name", host->name, 0},      {"failure_domain", host->failure_domain, 0},
        {"site", host->site, 0},      {"arch", host->arch, 0},
        {"qemu", host->qemu, 0},      {"libvirt", host->libvirt, 0},
        {"state", NULL, host->state}, {"voter", NULL, host->voter},
    };
    return class_of(traits, ARRAY_SIZE(traits), &host->tags, fields);
}

uint64_t traits_vm_class(const struct model_vm *vm, const json_t *fields)
{
    const struct trait traits[] = {
        {"owner", vm->owner, 0},
        {"machine", vm->machine, 0},
        {"priority", NULL, vm->priority},
        {"vcpus", NULL, vm->vcpus},
    };
    return class_of(traits, ARRAY_SIZE(traits), &vm->tags, fields);
}
