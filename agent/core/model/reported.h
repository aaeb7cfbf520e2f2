/* reported.h - converts the values in hosts' reports into facts of the model. Pure. */
#ifndef SKEIN_AGENT_CORE_MODEL_REPORTED_H
#define SKEIN_AGENT_CORE_MODEL_REPORTED_H

#include "agent/core/base/step.h"
#include "agent/core/orders/tags.h"
#include "planner/core/model/fleet_model.h"

/* An optional boolean of a message. For a number, use METRIC_GET(). */
#define REPORTED_FLAG(message, field)                                                              \
    ((message)->has_##field ? tri_of((message)->field) : TRI_UNKNOWN)

static inline enum tri tri_of(bool value)
{
    return value ? TRI_YES : TRI_NO;
}

/* For a flag that snapshots have only if it is set. */
static inline enum tri tri_if(bool value)
{
    return value ? TRI_YES : TRI_UNKNOWN;
}

/* An empty string is unknown. */
static inline const char *reported_text(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

/* Borrows a repeated field. Protobuf cannot tell an empty list from an absent one. */
static inline struct model_strings reported_texts(char *const *texts, size_t n)
{
    return (struct model_strings){.items = (const char **)texts, .n = (int)n, .known = n > 0};
}

static inline msec reported_time(uint64_t ms)
{
    return ms != 0 && ms <= (uint64_t)TIME_MAX ? (msec)ms : QUANTITY_UNKNOWN;
}

/* Converts an agent's wall time to the clock of the world that policies plan for. */
static inline uint64_t in_world(const struct moment *now, uint64_t wall)
{
    return (uint64_t)MAX(hv_clock_at(&now->clock, (msec)MIN(wall, (uint64_t)INT64_MAX)), (msec)0);
}

void fleet_set_local_tags(struct fleet_model *fleet, struct model_tags *tags,
                          Skein__Tag *const *local, size_t n);
/* A signed tag replaces a local one with the same key. settings may be NULL. */
void fleet_set_signed_tags(struct fleet_model *fleet, struct model_tags *tags,
                           const struct settings *settings, enum tag_kind kind, const char *id);

/* Sets a host's size and load. */
void fleet_set_summary(struct model_host *h, const Skein__HostSummary *s);
/* Sets what a host offers. */
void fleet_set_capability(struct fleet_model *fleet, struct model_host *h,
                          const Skein__HostCapability *c);
/* Appends a network of which only the name is known. */
struct model_network *fleet_add_network(struct fleet_model *fleet, struct model_host *h,
                                        const char *name);
/* Sets what a VM requires of a host, apart from CPUs and memory. */
void fleet_set_needs(struct fleet_model *fleet, struct model_vm *vm, const Skein__VmDetail *detail);

/* Splits the value of a setting, which may be NULL, into names that the fleet owns. */
struct model_strings fleet_split_names(struct fleet_model *fleet, const char *setting);

#endif
