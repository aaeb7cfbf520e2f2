/* The XML of a domain or a host, through every reader of agent/io/definition. */
#include "agent/io/definition/replica.h"
#include "agent/io/definition/state.h"
#include "agent/io/definition/xml.h"
#include "agent/io/definition/xml_backup.h"
#include "agent/io/definition/xml_disk.h"
#include "agent/io/definition/xml_placement.h"
#include "agent/io/definition/xml_privileges.h"
#include "agent/io/definition/xml_rbd.h"
#include "proto/canon.h"
#include "tests/fuzz/fuzz.h"

static bool has_file(void *arg _unused_, const char *path, const char *format _unused_)
{
    return strncmp(path, "/pool/", strlen("/pool/")) == 0;
}

static bool has_volume(void *arg, const char *pool _unused_, const char *name, const char *format)
{
    return has_file(arg, name, format);
}

static bool has_emulator(void *arg _unused_, const char *path)
{
    return path[0] == '/';
}

static void as_domain(const char *text)
{
    static const struct privileges_host host = {NULL, has_file, has_volume, has_emulator};
    _cleanup_(domain_xml_done) struct domain_xml domain = {0};
    _cleanup_(baseline_done) struct baseline baseline = {0};
    _cleanup_(disk_xml_done) struct disk_xml disk = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(rbd_disks_done) struct rbd_disks rbd = {0};
    _cleanup_(backup_xml_done) struct backup_xml backup = {0};
    _cleanup_(replica_done) struct replica replica = {0};
    _cleanup_json_ json_t *placement = NULL;
    struct err err = {0};
    if (domain_xml_parse(text, &domain, &err) == 0)
        REQUIRE(domain.vm != NULL);
    baseline_xml_read(text, &baseline, &err);
    disk_xml_parse(text, "vda", &disk, &err);
    disk_chains_parse(text, &chains, &err);
    rbd_disks_parse(text, &rbd, &err);
    backup_xml_parse_hold_and_overlays(text, 1800000000000, NULL, &backup, &err);
    replica_make(text, text, &replica, &err);
    xml_placement_read(text, "00000000-0000-4000-8000-000000000001", &placement, &err);
    xml_check_host_access(text, &host, NULL, &err);
    free(state_nvram_path(text));
}

static void as_host(const char *text)
{
    Skein__HostCapability *capability = xmalloc(sizeof *capability);
    _cleanup_(caps_xml_done) struct caps_xml caps = {0};
    _cleanup_(pool_xml_done) struct pool_xml pool = {0};
    _cleanup_(state_strings_done) struct state_strings strings = {0};
    _cleanup_(freep) char *cpu = NULL;
    struct err err = {0};
    skein__host_capability__init(capability);
    caps_xml_parse(text, 4, capability, &caps, &err);
    domcaps_xml_parse(text, capability, &cpu, &err);
    cpu_xml_parse(text, capability, &err);
    pool_xml_parse(text, &pool, &err);
    state_snapshot_files(text, &strings, &err);
    state_network_digests(text, &strings);
    skein__host_capability__free_unpacked(capability, NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(freep) char *text = strndup(len > 0 ? (const char *)bytes : "", len);
    as_domain(text);
    as_host(text);
    return 0;
}
