/* Any engine response or credentials file is parsed safely, and yields facts that peers accept.
 * One JSON object serves as every kind of response. */
#include "agent/io/managers/ovirt/access.h"
#include "agent/io/managers/ovirt/inventory.h"
#include "agent/io/managers/ovirt/migration.h"
#include "proto/codec.h"
#include "tests/fuzz/fuzz.h"

static void read_inventory(const json_t *body)
{
    _cleanup_json_ json_t *vms = json_object();
    ovirt_inventory_add_vms(vms, json_object_get(body, "vm"));
    Skein__ManagerFacts *facts = ovirt_inventory_facts(&(struct ovirt_inventory){
        json_object_get(body, "host"), vms, json_object_get(body, "affinity_group"),
        json_object_get(body, "affinity_label")});
    ProtobufCMessage *again = NULL;
    size_t len;
    _cleanup_(freep) uint8_t *packed = codec_pack(&facts->base, &len);
    REQUIRE(codec_unpack(facts->base.descriptor, "facts", packed, len, &again, NULL) == 0);
    protobuf_c_message_free_unpacked(again, NULL);
    skein__manager_facts__free_unpacked(facts, NULL);
}

static void read_migration(const json_t *body)
{
    const struct manager_move move = {
        .uuid = "00000000-0000-4000-8000-000000000001", .key = "ab", .mark = "h2"};
    const json_t *vm = json_array_get(json_object_get(body, "vm"), 0);
    struct ovirt_migration migration = {0};
    ovirt_migration_read_own(&migration, &move, json_object_get(body, "event"));
    ovirt_migration_read_later(&migration, &move, json_object_get(body, "event"));
    struct manager_progress progress = ovirt_migration_progress(&migration, &move, vm);
    ovirt_migration_add_sizes(vm, json_object_get(body, "statistic"), &progress);
    REQUIRE(progress.transferred_mib <= progress.total_mib);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(freep) char *text = strndup(len > 0 ? (const char *)bytes : "", len);
    _cleanup_(freep) char *url = NULL, *form = NULL, *token = NULL;
    _cleanup_json_ json_t *body = json_loads(text, 0, NULL);
    struct err err;
    ovirt_base_url(text, &url, &err);
    if (ovirt_login_form(text, &form, &err) == 0)
        REQUIRE(strpbrk(form, " \r\n") == NULL);
    if (ovirt_token_read(200, body, &token, &err) == 0)
        REQUIRE(strpbrk(token, " \r\n") == NULL);
    REQUIRE(ovirt_fault(409, body, &err) < 0);
    read_inventory(body);
    read_migration(body);
    return 0;
}
