/* contents.c - a definition refers to network filters, networks and secrets by name, but
 * the same name may stand for something else on another host. Hosts therefore offer a digest of
 * each, and a VM needs the digests of the host that it is on (planner/core/constraints/needs.h). */
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/definition/networks.h"
#include "agent/io/definition/state.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/qemu_process.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/fd.h"
#include "proto/base/hash.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

/* Everybody who may read a cluster snapshot sees the digest of a secret. It is therefore salted,
 * slow to compute and only 16 bits long, too short to confirm a guess. The exact values are
 * compared over libvirt's TLS connection before the migration. */
#define SECRET_ITERATIONS 200000
#define SECRET_DIGEST_BYTES 2
#define SECRETS_PER_PASS 8 /* new digests in one observation; the others follow later */
#define SECRETS_CACHED 4096

static void offer_all(Skein__HostCapability *cap, const char *kind, struct state_strings *values)
{
    for (size_t i = 0; i < values->n; i++)
        xml_add_host_feature(cap, kind, values->items[i]);
    state_strings_done(values);
}

/* ---- filters and networks ---- */

void contents_offer_filters(virConnectPtr conn, Skein__HostCapability *cap)
{
    LIBVIRT_LIST(virNWFilter, filters, virConnectListAllNWFilters, conn, 0);
    struct state_strings texts = {.items = xcalloc((size_t)MAX(filters.n, 0) + 1, sizeof(char *))};
    struct state_strings digests = {0};
    if (filters.n >= 0)
        xml_add_host_feature(cap, "filter", NULL);
    for (int i = 0; i < filters.n; i++) {
        xml_add_host_feature(cap, "filter", virNWFilterGetName(filters.items[i]));
        char *text = virNWFilterGetXMLDesc(filters.items[i], 0);
        if (text != NULL)
            texts.items[texts.n++] = text;
    }
    state_filter_digests(texts.items, texts.n, &digests);
    state_strings_done(&texts);
    offer_all(cap, "rules", &digests);
}

void contents_offer_network(const char *xml, Skein__HostCapability *cap)
{
    struct state_strings digests = {0};
    state_network_digests(xml, &digests);
    offer_all(cap, "segment", &digests);
    networks_add_xml(cap, xml);
}

/* libvirt never reveals the value of a private secret, so it has no digest. */
void contents_offer_private_secrets(virConnectPtr conn, Skein__HostCapability *cap)
{
    struct state_strings names = {0};
    LIBVIRT_EACH (virSecret, secret, virConnectListAllSecrets, conn,
                  VIR_CONNECT_LIST_SECRETS_PRIVATE) {
        char uuid[VIR_UUID_STRING_BUFLEN];
        if (virSecretGetUUIDString(secret, uuid) == 0)
            strings_add(&names.items, &names.n, uuid);
        if (virSecretGetUsageType(secret) != VIR_SECRET_USAGE_TYPE_NONE)
            strings_add(&names.items, &names.n, virSecretGetUsageID(secret));
    }
    offer_all(cap, "private", &names);
}

/* ---- secrets ---- */

struct secret_value {
    unsigned char *data; /* NULL: the secret has no value */
    size_t size;
};

static void secret_value_done(struct secret_value *v)
{
    if (v->data != NULL)
        explicit_bzero(v->data, v->size);
    free(v->data);
}

/* Returns false if the value cannot be known. libvirt logs each attempt to read a private one. */
static bool secret_read(virSecretPtr secret, struct secret_value *ret)
{
    _cleanup_(freep) char *text = secret != NULL ? virSecretGetXMLDesc(secret, 0) : NULL;
    if (text == NULL || strstr(text, " private='yes'") != NULL)
        return false;
    ret->data = virSecretGetValue(secret, &ret->size, 0);
    return ret->data != NULL || virGetLastErrorCode() == VIR_ERR_NO_SECRET;
}

/* The slow digests, by a fast hash of name and value that never leaves this process. */
static struct {
    pthread_mutex_t lock;

    struct cached_digest {
        uint8_t key[HASH_SIZE], digest[SECRET_DIGEST_BYTES];
    } * items;

    size_t added;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

static bool cache_find(struct cached_digest *entry)
{
    bool found = false;
    pthread_mutex_lock(&cache.lock);
    for (size_t i = 0; i < MIN(cache.added, (size_t)SECRETS_CACHED) && !found; i++) {
        found = memcmp(cache.items[i].key, entry->key, HASH_SIZE) == 0;
        if (found)
            *entry = cache.items[i];
    }
    pthread_mutex_unlock(&cache.lock);
    return found;
}

static void cache_add(const struct cached_digest *entry)
{
    pthread_mutex_lock(&cache.lock);
    if (cache.added < SECRETS_CACHED)
        cache.items = xrealloc(cache.items, cache.added + 1, sizeof *cache.items);
    cache.items[cache.added++ % SECRETS_CACHED] = *entry;
    pthread_mutex_unlock(&cache.lock);
}

static void add_secret_digest(struct state_strings *digests, const char *name,
                              const struct secret_value *value, unsigned *budget)
{
    struct cached_digest entry;
    hash_domain(name, value->data != NULL ? (const void *)value->data : "",
                value->data != NULL ? value->size : 0, entry.key);
    if (!cache_find(&entry)) {
        if (*budget == 0)
            return;
        uint8_t chain[2 * HASH_SIZE]; /* the previous result, then the key */
        memcpy(chain, entry.key, HASH_SIZE);
        memcpy(chain + HASH_SIZE, entry.key, HASH_SIZE);
        for (int i = 0; i < SECRET_ITERATIONS; i++) {
            uint8_t next[HASH_SIZE];
            hash_sha256(chain, sizeof chain, next);
            memcpy(chain, next, HASH_SIZE);
        }
        memcpy(entry.digest, chain, sizeof entry.digest);
        --*budget;
        cache_add(&entry);
    }
    _cleanup_(freep) char *line = xasprintf("%s %02x%02x", name, entry.digest[0], entry.digest[1]);
    strings_add(&digests->items, &digests->n, line);
}

static void offer_secrets(virConnectPtr conn, Skein__HostCapability *cap)
{
    struct state_strings digests = {0};
    unsigned budget = SECRETS_PER_PASS;
    LIBVIRT_EACH (virSecret, secret, virConnectListAllSecrets, conn,
                  VIR_CONNECT_LIST_SECRETS_NO_PRIVATE) {
        char uuid[VIR_UUID_STRING_BUFLEN];
        _cleanup_(secret_value_done) struct secret_value value = {0};
        if (virSecretGetUUIDString(secret, uuid) == 0 && secret_read(secret, &value)) {
            add_secret_digest(&digests, uuid, &value, &budget);
            if (virSecretGetUsageType(secret) != VIR_SECRET_USAGE_TYPE_NONE)
                add_secret_digest(&digests, virSecretGetUsageID(secret), &value, &budget);
        }
    }
    offer_all(cap, "value", &digests);
}

/* A definition names a secret by its UUID or by its usage. */
static bool secret_read_named(virConnectPtr conn, const char *name, struct secret_value *ret)
{
    LIBVIRT_EACH (virSecret, secret, virConnectListAllSecrets, conn,
                  VIR_CONNECT_LIST_SECRETS_NO_PRIVATE) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "";
        const char *usage = virSecretGetUsageID(secret);
        virSecretGetUUIDString(secret, uuid);
        if ((strcmp(uuid, name) == 0 || text_is(usage, name)) && secret_read(secret, ret))
            return true;
    }
    return false;
}

void contents_compare_secrets(virConnectPtr here, const Skein__VmDetail *vm, const char *to,
                              virConnectPtr there, struct hv_findings *f)
{
    for (size_t i = 0; i < vm->n_needs; i++) {
        _cleanup_(secret_value_done) struct secret_value ours = {0};
        _cleanup_(secret_value_done) struct secret_value theirs = {0};
        const char *need = vm->needs[i], *name = strchr(need, ':');
        if (strncmp(need, "secret@", 7) != 0 || need[7] == NEED_NEXT_START || name == NULL ||
            !secret_read_named(here, name + 1, &ours) || ours.data == NULL ||
            !secret_read_named(there, name + 1, &theirs))
            continue;
        if (theirs.data == NULL || theirs.size != ours.size ||
            memcmp(theirs.data, ours.data, ours.size) != 0)
            finding_add(f, "SECRET", "set the same value on both hosts (virsh secret-set-value)",
                        "secret %s has %s value on %s", name + 1,
                        theirs.data == NULL ? "no" : "another", to);
    }
}

/* ---- this machine ---- */

static void list_saved_images(const struct host_pools *pools, Skein__HostCapability *cap)
{
    static const char suffix[] = ".save";
    if (state_is_shared(pools, STATE_SAVE_DIRECTORY))
        return;
    FOR_EACH_DIR_ENTRY (e, dir, STATE_SAVE_DIRECTORY) {
        size_t len = strlen(e->d_name);
        if (len <= strlen(suffix) || strcmp(e->d_name + len - strlen(suffix), suffix) != 0)
            continue;
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)(len - strlen(suffix)), e->d_name);
        _cleanup_(freep) char *label = text_label(name, CODEC_NAME_MAX);
        strings_add(&cap->saved_images, &cap->n_saved_images, label);
    }
    strings_sort(cap->saved_images, cap->n_saved_images);
}

static char *read_lock_manager(void)
{
    char name[64];
    bool set =
        libvirt_setting(LIBVIRT_CONF_DIRECTORY, "qemu.conf", "lock_manager", name, sizeof name);
    return text_label(set && name[0] != '\0' && strcmp(name, "nop") != 0 ? name : "none",
                      CODEC_NAME_MAX);
}

void contents_offer_own(virConnectPtr conn, const struct host_pools *pools,
                        Skein__HostCapability *cap)
{
    offer_secrets(conn, cap);
    list_saved_images(pools, cap);
    free(cap->lock_manager);
    cap->lock_manager = read_lock_manager();
}

/* libvirt has no events for filters and save images. It replaces its files by renaming, which
 * changes the modification time of their directory. */
uint64_t contents_stamp(const struct host_pools *pools)
{
    static const char *const paths[] = {LIBVIRT_CONF_DIRECTORY "/nwfilter",
                                        LIBVIRT_CONF_DIRECTORY "/secrets",
                                        LIBVIRT_CONF_DIRECTORY "/qemu.conf",
                                        QEMU_DRIVER_PID_FILE,
                                        "/run/libvirt/network",
                                        STATE_SAVE_DIRECTORY};
    uint64_t stamp = file_records_generation(); /* changes if a migration adds or deletes a file */
    struct stat st;
    for (size_t i = 0; pools->mounts != NULL && i < ARRAY_SIZE(paths); i++)
        if (!state_is_shared(pools, paths[i]) && stat(paths[i], &st) == 0) /* a mount may hang */
            stamp += (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec;
    return stamp;
}

/* ---- what a VM needs ---- */

/* of is "@vda" or "". */
static void require(const Skein__HostCapability *home, const char *kind, const char *of,
                    const char *name, Skein__VmDetail *vm)
{
    _cleanup_(freep) char *start = xasprintf("%s:%s ", kind, name);
    size_t len = strlen(start);
    for (size_t i = 0; i < home->n_offers; i++) {
        const char *offer = home->offers[i];
        if (strncmp(offer, start, len) != 0 || strchr(offer + len, ' ') != NULL)
            continue;
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s%s%s", kind, of,
                                      offer + strlen(kind));
    }
}

/* Every host meets an "unverified" need, unless only the next start has it. For copies and offline
 * migrations, agent/core/storage/disk_check_source.c acts on it. */
static void mark_private(const Skein__HostCapability *home, const char *of, const char *name,
                         Skein__VmDetail *vm)
{
    _cleanup_(freep) char *offer = xasprintf("private:%s", name);
    if (texts_contain_n(home->offers, home->n_offers, offer))
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, "unverified%s:%s", of, name);
}

void contents_require(const Skein__HostCapability *home, Skein__VmDetail *vm)
{
    static const struct {
        const char *by_name, *by_digest;
    } kinds[] = {
        {"filter", "rules"}, {"secret", "value"}, {"network", "segment"}, {"portgroup", "segment"}};

    if (vm->manager != NULL)
        return;
    for (size_t i = 0, n = vm->n_needs; i < n; i++) {
        const char *need = vm->needs[i], *colon = strchr(need, ':');
        size_t kind = strcspn(need, "@:");
        for (size_t k = 0; k < ARRAY_SIZE(kinds) && colon != NULL; k++) {
            if (strlen(kinds[k].by_name) != kind || strncmp(need, kinds[k].by_name, kind) != 0)
                continue;
            _cleanup_(freep) char *of =
                xasprintf("%.*s", (int)(colon - (need + kind)), need + kind);
            require(home, kinds[k].by_digest, of, colon + 1, vm);
            if (strcmp(kinds[k].by_name, "secret") == 0)
                mark_private(home, of, colon + 1, vm);
        }
    }
    for (size_t i = 0; i < vm->n_networks; i++)
        require(home, "segment", "", vm->networks[i], vm);
}
