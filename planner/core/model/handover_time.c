#include "planner/core/model/handover_time.h"

#include "proto/base/util.h"

/* virProcessKillPainfullyDelay() looks for the process at this interval, and for this long. */
#define EXIT_POLL_MS 200
#define EXIT_WAIT_MAX_MS 40000
/* libvirt removes ports and cgroups, and Skein resumes the destination. */
#define CLEANUP_MS 50
/* The exit of QEMU 7.2 with 1 to 4 GiB, measured with transparent huge pages and with memfd. */
#define EXIT_BASE_MS 20
#define HUGE_PAGES_MS_PER_GIB 6
#define SMALL_PAGES_MS_PER_GIB 340
#define SWITCHOVER_LEAST_MS 100

int64_t handover_time_ms(const struct model_vm *vm)
{
    if (vm->paused_handover != TRI_YES)
        return 0;
    int64_t mib = vm->memory_used_mib > 0 ? vm->memory_used_mib : MAX(vm->memory_mib, 0);
    int64_t per_gib = vm->small_pages == TRI_YES ? SMALL_PAGES_MS_PER_GIB : HUGE_PAGES_MS_PER_GIB;
    int64_t exit_ms = MIN(EXIT_BASE_MS + sat_mul(mib, per_gib) / 1024, EXIT_WAIT_MAX_MS);
    return (exit_ms + EXIT_POLL_MS - 1) / EXIT_POLL_MS * EXIT_POLL_MS + CLEANUP_MS;
}

bool handover_time_exceeds(const struct model_vm *vm, int64_t limit_ms)
{
    return vm->paused_handover == TRI_YES && limit_ms > 0 &&
           handover_time_ms(vm) + SWITCHOVER_LEAST_MS > limit_ms;
}

int64_t handover_time_deduct(const struct model_vm *vm, int64_t limit_ms)
{
    if (limit_ms <= 0 || handover_time_exceeds(vm, limit_ms))
        return limit_ms;
    return limit_ms - handover_time_ms(vm);
}
