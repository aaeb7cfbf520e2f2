/* image.c - the inventory as a message: for Raft snapshots, and to keep unused records small. */
#include <zstd.h>

#include "agent/core/ha/deleted.h"
#include "agent/core/ha/ha_priv.h"
#include "proto/canon.h"

/* Larger inventories are not packed, because unpacking them would delay a new leader. */
#define PACKED_BYTES_MAX (4u << 20)
/* Packing this much takes a few milliseconds. Records that stay unpacked for longer get mixed with
 * other data in the heap, and their pages cannot be returned afterwards. */
#define PACKED_AGAIN_BYTES_MAX (256u << 10)
#define PACKED_LEVEL 1

/* ---- VM records ---- */

static Skein__VmRecord *copy_without_dictionary(const Skein__VmRecord *vm)
{
    Skein__VmRecord record = *vm;
    Skein__HostSigned definition = *vm->definition;
    definition.has_dictionary = 0;
    record.definition = &definition;
    return CODEC_COPY(&record);
}

static Skein__InventoryImage *save_vms(const struct ha *ha)
{
    const struct dictionaries *all = &ha->dictionaries;
    Skein__InventoryImage *m = codec_new_message(&skein__inventory_image__descriptor);
    m->n_dictionaries = all->n;
    m->dictionaries = xcalloc(all->n + 1, sizeof *m->dictionaries);
    for (size_t i = 0; i < all->n; i++) {
        const ProtobufCBinaryData *bytes = &all->items[i].bytes;
        m->dictionaries[i] = (ProtobufCBinaryData){bytes->len, xmemdup(bytes->data, bytes->len)};
    }
    m->n_vms = m->n_dictionary_of_vm = ha->vms.n;
    m->vms = xcalloc(ha->vms.n + 1, sizeof(Skein__VmRecord *));
    m->dictionary_of_vm = xcalloc(ha->vms.n + 1, sizeof *m->dictionary_of_vm);
    for (size_t i = 0; i < ha->vms.n; i++) {
        const Skein__VmRecord *vm = ha->vms.items[i];
        m->dictionary_of_vm[i] = (uint32_t)dictionaries_number(all, vm);
        m->vms[i] = m->dictionary_of_vm[i] != 0 ? copy_without_dictionary(vm) : CODEC_COPY(vm);
    }
    return m;
}

static int restore_vms(struct ha *ha, const Skein__InventoryImage *m, struct err *err)
{
    for (size_t i = 0; i < m->n_vms; i++) {
        Skein__VmRecord record = *m->vms[i];
        Skein__HostSigned definition;
        size_t number = i < m->n_dictionary_of_vm ? m->dictionary_of_vm[i] : 0;
        if (!ha_record_is_complete(&record) || ha_vm(ha, record.uuid) != NULL ||
            number > m->n_dictionaries || (number != 0 && record.definition == NULL))
            return err_set(err, ERR_INVALID, "inventory: vms[%zu] is invalid", i);
        if (number != 0) {
            definition = *record.definition;
            definition.has_dictionary = 1;
            definition.dictionary = m->dictionaries[number - 1];
            record.definition = &definition;
        }
        ha_insert_vm(ha, CODEC_COPY(&record));
    }
    return 0;
}

/* ---- packing ---- */

static void pack(struct ha *ha)
{
    size_t len;
    struct buf uuids = {0};
    Skein__InventoryImage *m = save_vms(ha);
    _cleanup_(freep) uint8_t *bytes = codec_pack(&m->base, &len);
    skein__inventory_image__free_unpacked(m, NULL);
    size_t capacity = ZSTD_compressBound(len), n = ha->vms.n;
    _cleanup_(freep) uint8_t *compressed = xmalloc(capacity);
    size_t size = ZSTD_compress(compressed, capacity, bytes, len, PACKED_LEVEL);
    REQUIRE(!ZSTD_isError(size));
    ha_list_protected(ha, &uuids);
    ha_free_vms_and_compact(ha);
    ha->packed = (struct packed_vms){{size, xmemdup(compressed, size)}, n, buf_take(&uuids)};
}

static Skein__InventoryImage *read_packed(const ProtobufCBinaryData *packed)
{
    size_t len = (size_t)ZSTD_getFrameContentSize(packed->data, packed->len);
    _cleanup_(freep) uint8_t *bytes = xmalloc(len);
    size_t found = ZSTD_decompress(bytes, len, packed->data, packed->len);
    REQUIRE(found == len);
    Skein__InventoryImage *m = skein__inventory_image__unpack(NULL, len, bytes);
    REQUIRE(m != NULL);
    return m;
}

static void unpack(struct ha *ha)
{
    struct err err;
    Skein__InventoryImage *m = read_packed(&ha->packed.image);
    free(ha->packed.image.data);
    free(ha->packed.protected_uuids);
    ha->packed = (struct packed_vms){0};
    ha->record_bytes = ha->definition_bytes = ha->unprotected_bytes = ha->n_protected = 0;
    int rc = restore_vms(ha, m, &err);
    REQUIRE(rc == 0);
    skein__inventory_image__free_unpacked(m, NULL);
}

bool ha_is_packed(const struct ha *ha)
{
    return ha->vms.n == 0;
}

void ha_use_vms(const struct ha *ha)
{
    struct ha *changed = (struct ha *)ha;
    changed->was_used = true;
    if (ha->packed.n > 0)
        unpack(changed);
}

static bool can_pack(const struct ha *ha, size_t bytes_max)
{
    if (ha->down.n > 0 || ha->faulty.n > 0 || ha->governed.n > 0)
        return false;
    return ha->vms.n > 0 && ha->record_bytes + ha->definition_bytes <= bytes_max;
}

void ha_tidy(struct ha *ha)
{
    if (!ha->was_used && can_pack(ha, PACKED_BYTES_MAX))
        pack(ha);
    ha->was_used = false;
}

void ha_pack_again(struct ha *ha)
{
    if (can_pack(ha, PACKED_AGAIN_BYTES_MAX))
        pack(ha);
}

/* ---- snapshots ---- */

Skein__InventoryImage *ha_image(const struct ha *ha)
{
    if (!ha_is_in_use(ha))
        return NULL;
    Skein__InventoryImage *m = ha->packed.n > 0 ? read_packed(&ha->packed.image) : save_vms(ha);
    m->n_hosts = ha->n_hosts;
    m->hosts = xcalloc(ha->n_hosts + 1, sizeof(Skein__HostRecord *));
    for (size_t i = 0; i < ha->n_hosts; i++)
        m->hosts[i] = CODEC_COPY(ha->hosts[i]);
    if (ha->consent_vote != NULL)
        m->consent = CODEC_COPY(ha->consent_vote);
    else if (ha->disable_vote != NULL)
        m->disable_command = CODEC_COPY(ha->disable_vote);
    for (size_t i = 0; i < ha->n_deleted; i++)
        ARRAY_PUSH(m->deleted, m->n_deleted, CODEC_COPY(ha->deleted[i]));
    HA_SET(m, consent_revision, ha->consent_revision);
    HA_SET(m, protected_revision, ha->protected_revision);
    HA_SET(m, outage, ha->outage);
    return m;
}

static int restore_consent(struct ha *ha, const Skein__Vote *vote, struct err *err)
{
    _cleanup_json_ json_t *command = NULL;
    if (vote->person == NULL || !vote->has_command)
        return err_set(err, ERR_INVALID, "inventory: the consent is incomplete");
    if (canon_parse((const char *)vote->command.data, vote->command.len, "consent", &command, err) <
            0 ||
        ha_consent_read(command, &ha->consent, err) < 0)
        return err_wrap(err, "inventory");
    ha->consent_vote = CODEC_COPY(vote);
    return 0;
}

int ha_restore(struct ha *ha, const Skein__InventoryImage *image, struct err *err)
{
    if (image == NULL)
        return 0;
    for (size_t i = 0; i < image->n_hosts; i++) {
        if (image->hosts[i]->host == NULL || ha_find_host(ha, image->hosts[i]->host) != NULL)
            return err_set(err, ERR_INVALID, "inventory: hosts[%zu] is invalid", i);
        ha_insert_host(ha, image->hosts[i]);
    }
    if (restore_vms(ha, image, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < image->n_deleted; i++) {
        if (image->deleted[i]->uuid == NULL || image->deleted[i]->name == NULL)
            return err_set(err, ERR_INVALID, "inventory: deleted[%zu] is invalid", i);
        deleted_add(ha, image->deleted[i]);
    }
    ha->consent_revision = image->consent_revision;
    ha->protected_revision = image->protected_revision;
    ha->outage = image->outage;
    if (image->disable_command != NULL)
        ha->disable_vote = CODEC_COPY(image->disable_command);
    return image->consent != NULL ? restore_consent(ha, image->consent, err) : 0;
}
