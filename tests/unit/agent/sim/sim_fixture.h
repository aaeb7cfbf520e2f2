/* sim_fixture.h - a small simulated world, its orders and what can be seen of it. */
#ifndef SKEIN_TESTS_UNIT_AGENT_SIM_SIM_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_SIM_SIM_FIXTURE_H

#include "tests/lib/test.h"

#include <math.h>
#include <stdio.h>

#include "agent/sim/world.h"
#include "proto/base/util.h"
#include "tests/unit/agent/sim/invariants.h"

#define A "00000000-0000-4000-8000-00000000000a"
#define B "00000000-0000-4000-8000-00000000000b"
#define C "00000000-0000-4000-8000-00000000000c"

#define HOST(name)                                                                                 \
    "{\"name\":\"" name "\",\"state\":\"up\",\"cpu\":{\"cores\":8},"                               \
    "\"memory\":{\"total_mib\":32768},\"failure_domain\":\"r1\",\"migration_mbps\":1000,"          \
    "\"power\":{\"wake_seconds\":60},\"storage\":[\"s\"],\"networks\":[\"n\"],"                    \
    "\"machines\":[\"q35\"]}"
#define GUEST(uuid, name, host, more)                                                              \
    "{\"name\":\"" name "\",\"uuid\":\"" uuid "\",\"host\":\"" host "\",\"state\":\"running\","    \
    "\"persistent\":true,\"autostart\":true,\"vcpus\":2,\"memory_mib\":4096,"                      \
    "\"cpu_used_cores\":1" more "}"
/* 1000 Mbit/s, nine tenths of which carry memory */
#define LINK_MIB_S (1e9 / 8 / 1048576 * 0.9)

static inline struct world *world_of(const char *text)
{
    struct err err = {0};
    struct model *model = NULL;
    struct world *w = NULL;
    struct world_conf conf = {.seed = 7, .begins = 1700000000000};
    assert_ok(model_parse(text, strlen(text), &model, &err), &err);
    assert_ok(world_from_model(&conf, model, &w, &err), &err);
    model_free(model);
    return w;
}

static inline struct world *small_world(void)
{
    return world_of("{\"schema\":\"skein.snapshot/1\",\"hosts\":[" HOST("h1") "," HOST(
        "h2") "," HOST("h3") "],\"vms\":[" //
                    GUEST(A, "a", "h1",
                          ",\"memory_used_mib\":2048,\"dirty_mib_s\":10,\"wset_mib\":4096") "," //
                    GUEST(B, "b", "h1",
                          ",\"memory_used_mib\":2048,\"dirty_mib_s\":0,\"wset_mib\":1") "," //
                    GUEST(C, "c", "h2",
                          ",\"memory_used_mib\":1024,\"dirty_mib_s\":500,\"wset_mib\":1024") "]}");
}

static inline struct hv_move move_to(const char *uuid, const char *to)
{
    struct hv_move m = {.persistent = true};
    snprintf(m.uuid, sizeof m.uuid, "%s", uuid);
    snprintf(m.to, sizeof m.to, "%s", to);
    return m;
}

static inline uint64_t migrate(struct world *w, size_t host, const char *uuid, const char *to)
{
    struct err err = {0};
    struct hv_move m = move_to(uuid, to);
    uint64_t id = 0;
    assert_ok(world_migrate(w, host, &m, &id, &err), &err);
    return id;
}

/* Steps until this migration has ended, at most limit. False: it has not. */
static inline bool ended(struct world *w, uint64_t id, msec limit, struct world_event *ret)
{
    msec end = world_now(w) + limit;
    for (;;) {
        while (world_event(w, ret))
            if (ret->kind == WORLD_MOVED && ret->migration == id)
                return true;
        if (world_now(w) >= end)
            return false;
        world_step(w, MIN(end, MAX(world_next(w), world_now(w) + 1)));
        assert_null(world_broken(w));
    }
}

static inline void inject(struct world *w, Skein__SimInject i)
{
    struct err err = {0};
    assert_ok(world_inject(w, &i, &err), &err);
    assert_null(world_broken(w));
}

#define INJECT(kind_, target_, ...)                                                                \
    (Skein__SimInject)                                                                             \
    {                                                                                              \
        .base = PROTOBUF_C_MESSAGE_INIT(&skein__sim_inject__descriptor), .has_kind = 1,            \
        .kind = SKEIN__SIM_INJECT_KIND__INJECT_##kind_, .target = (char *)(uintptr_t)target_,      \
        __VA_ARGS__                                                                                \
    }

static inline struct hv_seen look(const struct world *w, size_t host, const char *uuid)
{
    struct hv_seen seen;
    world_look(w, host, uuid, &seen);
    return seen;
}

static inline bool runs_at(const struct world *w, size_t host, const char *uuid)
{
    struct hv_seen seen = look(w, host, uuid);
    return seen.present && seen.state == SKEIN__VM_STATE__VM_RUNNING;
}

static inline double cpu_of(const struct world *w, size_t host)
{
    Skein__HostDetail *d = world_observe(w, host);
    double celsius = d->summary->cpu_millicelsius / 1e3;
    skein__host_detail__free_unpacked(d, NULL);
    return celsius;
}

#endif
