/* fit.h - may this VM live on that host? A code of proto/refusals.h, and the smallest relaxation.
 * Pure. Fails closed: what a VM needs and the host does not state is a refusal (UNKNOWN_...); what
 * a VM does not need is not asked. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_H

#include "planner/core/model/inventory.h"
#include "planner/core/model/model.h"
#include "proto/refusals.h"

#define FIT_TEXT_MAX 256

/* A refusal: why not, and the smallest change that would allow it. */
struct fit_refusal {
    enum fit_code code;
    char message[FIT_TEXT_MAX]; /* "web1 needs 8192 MiB, hv2 has 2048 MiB for VMs" */
    char relax[FIT_TEXT_MAX];   /* "free 6144 MiB on hv2" */
    const char *unit;           /* machine-readable: of what, "memory_mib", "rule", ...; or NULL */
    int64_t amount;             /* how much of it, QUANTITY_UNKNOWN where that makes no sense */
    const char *subject;        /* name of the rule, network, storage ..., the model's; or NULL */
};

/* Returns when the cooldown after a VM's last migration ends. moves_24h may be QUANTITY_UNKNOWN. */
msec fit_get_cooldown_end(msec last_move, int64_t moves_24h, msec cooldown_ms);

/* Sets the remedy to "relax NAMES". For a user's rule, adds the command that suspends the rule. */
enum fit_code fit_suggest_relaxing_rule(struct fit_refusal *ret, enum fit_code code,
                                        const struct model_rule *rule, const char *names);

/* May it move at all? override: classes safety, drain and user go over hold and cooldown.
 * cooldown_ms: no second move within; 0 = none. now: wall clock. FIT_OK, or a refusal in *ret
 * (NULL allowed). Rules are not asked here, keep excepted. */
enum fit_code fit_movable(const struct model *m, int vm, msec now, msec cooldown_ms, bool override,
                          struct fit_refusal *ret);

/* The part of that which does not ask whether it runs, nor for times. Its host is known. */
enum fit_code fit_may_leave(const struct model *m, int vm, struct fit_refusal *ret);

/* Checks an offline migration of a shut-off VM, which takes no capacity except for the space of
 * the files that it copies. */
enum fit_code fit_offline(const struct model *m, int vm, int host, bool copy_storage,
                          struct fit_refusal *ret);

/* Everything about the pair that no other VM changes: states, compatibility, storage, versions. */
enum fit_code fit_compatible(const struct model *m, int vm, int host, bool copy_storage,
                             struct fit_refusal *ret);

/* The same were vm on host `from`. */
enum fit_code fit_from(const struct model *m, int vm, int from, int host, bool copy_storage,
                       struct fit_refusal *ret);

/* How far fit_next has come; all 0 at first. */
struct fit_at {
    int check, item;
};

/* The next thing that host lacks of what vm needs, whatever their states: all of them, one call
 * each. FIT_OK: there is no more. */
enum fit_code fit_next(const struct model *m, int vm, int from, int host, bool copy_storage,
                       struct fit_at *at, struct fit_refusal *ret);

/* Pages of size_kib that the VM takes; 0 where it takes plain memory. */
int64_t fit_hugepages(const struct model_vm *vm);

/* The shared file system that h's storage of that name is on; NULL: none is stated. */
const char *fit_mount(const struct model_host *h, const char *storage);

/* A local disk that must be copied along; and the storage of h it would be copied to, or NULL. */
bool fit_has_local_disk(const struct model_vm *vm, const struct model_host *from);
const struct model_storage *fit_copy_target(const struct model *m, const struct model_vm *vm,
                                            const struct model_host *h);
/* Returns the pool's free space above its reserve (storage_rule.h). */
int64_t fit_pool_usable_mib(const struct model_storage *pool);
enum fit_code fit_refuse_copy_space(const char *vm, const char *host, int64_t needed_mib,
                                    int64_t usable_mib, struct fit_refusal *ret);

/* "CODE: message; possible if you RELAX"; to be freed. */
char *fit_sentence(const char *code, const struct fit_refusal *why);

/* The reason code of one of a VM's blockers (model/blocker.h). */
enum fit_code fit_blocker_code(const char *blocker);

/* Removes from the VM the blockers and needs that the accepted losses lift. */
void fit_accept_losses(struct model_vm *vm, inventory_set accepted);

/* Returns the type of a device that the VM would lose if it started on another host, or NULL. */
const char *fit_find_host_device(const struct model_vm *vm);

/* Fill a refusal (NULL allowed) and return the code; then, where it is known, how to allow it. */
enum fit_code fit_refuse(struct fit_refusal *ret, enum fit_code code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
enum fit_code fit_relax(struct fit_refusal *ret, enum fit_code code, const char *unit,
                        int64_t amount, const char *subject, const char *fmt, ...)
    __attribute__((format(printf, 6, 7)));

#endif
