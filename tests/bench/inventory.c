/* inventory.c - the size and CPU cost of the replicated VM inventory at its limits.
 *   inventory [HOSTS [VMS_PER_HOST]]     default: 10000 and 20
 * Signatures are not verified, so the times are those of the data structure alone. */
#include <stdio.h>
#include <sys/resource.h>
#include <time.h>

#include "agent/core/ha/ha.h"
#include "proto/codec.h"

#define DEFINITION_BYTES 2600 /* a typical signed and compressed definition */

static double cpu_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void enable(struct ha *ha)
{
    struct err err;
    _cleanup_(ha_command_done) struct ha_command c = {
        .verb = HA_ENABLE, .json = json_pack("{s:b}", "until_revoked", true)};
    REQUIRE(ha_apply_command(ha, &c, &(ProtobufCBinaryData){0},
                             (struct ha_time){.index = 1, .at = 1}, &err) == 0);
}

static void add_vm(struct ha *ha, char *host, unsigned number)
{
    static uint8_t payload[DEFINITION_BYTES];
    Skein__HostSigned definition = SKEIN__HOST_SIGNED__INIT;
    Skein__VmReport r = SKEIN__VM_REPORT__INIT, *reports[] = {&r};
    Skein__HostStatement m = SKEIN__HOST_STATEMENT__INIT;
    struct err err;
    char uuid[UUID_SIZE], name[32];
    snprintf(uuid, sizeof uuid, "%08x-0000-4000-8000-000000000000", number * 2654435761u);
    snprintf(name, sizeof name, "instance-%08x", number);
    definition.host = host;
    definition.has_payload = r.has_fingerprint = r.protect = 1;
    definition.payload = (ProtobufCBinaryData){sizeof payload, payload};
    r.uuid = uuid;
    r.name = name;
    r.vcpus = 4;
    r.memory_mib = 8192;
    r.fingerprint = m.boot = UINT64_MAX;
    r.definition = &definition;
    m.vms = reports;
    m.n_vms = 1;
    m.sequence = ha_host(ha, host) != NULL ? ha_host(ha, host)->sequence + 1 : 1;
    if (ha_apply_statement(ha, host, &m,
                           (struct ha_time){.index = number + 2, .at = 1, .has_large_tables = true},
                           &err) < 0)
        REQUIRE(err.code == ERR_LIMIT);
}

static void measure_snapshot(const struct ha *ha)
{
    struct err err;
    size_t len;
    double began = cpu_ms();
    Skein__StateImage image = SKEIN__STATE_IMAGE__INIT;
    image.inventory = ha_image(ha);
    _cleanup_(freep) uint8_t *bytes = codec_pack(&image.base, &len);
    skein__inventory_image__free_unpacked(image.inventory, NULL);
    printf("snapshot: %.1f MiB, made in %.0f ms\n", (double)len / (1 << 20), cpu_ms() - began);
    _cleanup_(ha_freep) struct ha *restored = ha_new();
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    began = cpu_ms();
    REQUIRE(codec_unpack(&skein__state_image__descriptor, "image", bytes, len, &m, &err) == 0);
    REQUIRE(ha_restore(restored, ((const Skein__StateImage *)m)->inventory, &err) == 0);
    printf("restored in %.0f ms\n", cpu_ms() - began);
}

int main(int argc, char **argv)
{
    unsigned hosts = argc > 1 ? (unsigned)strtoul(argv[1], NULL, 10) : HA_HOSTS_MAX;
    unsigned each = argc > 2 ? (unsigned)strtoul(argv[2], NULL, 10) : HA_VMS_MAX / HA_HOSTS_MAX;
    _cleanup_(ha_freep) struct ha *ha = ha_new();
    Skein__VmRecord *const *vms;
    struct rusage usage;
    size_t protected_vms = 0;
    double began = cpu_ms();
    enable(ha);
    for (unsigned h = 0; h < hosts; h++) {
        char host[32];
        snprintf(host, sizeof host, "hv%05u.dc1.example.org", h);
        for (unsigned i = 0; i < each; i++)
            add_vm(ha, host, h * each + i);
    }
    size_t n = ha_vms(ha, &vms);
    for (size_t i = 0; i < n; i++)
        protected_vms += vms[i]->protect != 0;
    getrusage(RUSAGE_SELF, &usage);
    printf("%zu VMs recorded, %zu with a definition; %.0f us per report; %ld MiB of memory\n", n,
           protected_vms, (cpu_ms() - began) * 1e3 / MAX(hosts * each, 1u), usage.ru_maxrss >> 10);
    measure_snapshot(ha);
    return 0;
}
