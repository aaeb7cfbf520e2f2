/* shipped.h - the policies that come with Skein, compiled in so that they work without an install.
 */
#ifndef SKEIN_PLANNER_CORE_MODEL_SHIPPED_H
#define SKEIN_PLANNER_CORE_MODEL_SHIPPED_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the source of "balance" or "balance.lua", bundled with its modules (bundle.h), or NULL.
 * The source is never freed, and may lack a final NUL. */
const char *shipped_policy(const char *name, size_t *ret_len);

/* Likewise for a module below policies/skein, by the name that `require` takes. */
const char *shipped_module(const char *name, size_t *ret_len);

/* Takes a policy's source. If a shipped policy is identical, frees the source to save memory, and
 * returns the compiled-in text. The result is read-only, may lack a final NUL, and must be freed
 * with shipped_source_free(). */
void *shipped_source_share(void *source, size_t len);
void shipped_source_free(void *source);

/* The names of the shipped policies, followed by NULL. */
const char *shipped_name(size_t index);

/* The shipped policy that a misspelt name probably means, or NULL. */
const char *shipped_nearest(const char *name);

/* Is there a shipped policy of this name with another source? Stored parameters are ignored. */
bool shipped_differs(const char *name, const char *source, size_t len);

/* Is this the source of the shipped policy of this name? Stored parameters are ignored. */
bool shipped_is_unchanged(const char *name, const char *source, size_t len);

/* Returns true for a night_consolidation older than 0.4.0, which wakes all hosts every morning. */
bool shipped_is_outdated_night_consolidation(const char *name, const char *source, size_t len);

/* The names alone, for a program that must not link the sources. */
/* clang-format off */
#define SHIPPED_POLICIES(X) \
    X(alert_relief) \
    X(balance) \
    X(consolidation) \
    X(enforce_rules) \
    X(maintenance_drain) \
    X(night_consolidation) \
    X(office_hours) \
    X(spread_ha) \
    X(thermal_relief)
/* clang-format on */

#endif
