/* bundle.h - a policy and the modules that it requires, as one text. Pure.
 *
 * Signatures, digests and the replicated state deal with one text for each policy version. A bundle
 * is plain Lua, so an agent that knows nothing about modules can run it, and the policy's own lines
 * keep their numbers. The worker splits a bundle again, so that errors name the right file.
 * A policy that requires no module is its own bundle. */
#ifndef SKEIN_PLANNER_CORE_MODEL_BUNDLE_H
#define SKEIN_PLANNER_CORE_MODEL_BUNDLE_H

#include <stddef.h>

#include "proto/base/err.h"

#define BUNDLE_MODULES_MAX 32
#define BUNDLE_NAME_MAX 48 /* Lua's messages truncate file names at 60 bytes */

struct bundle_file {
    char name[BUNDLE_NAME_MAX + 1]; /* as in require "a.b"; empty for the policy itself */
    const char *text;               /* borrowed; not NUL-terminated */
    size_t len;
};

struct bundle {
    struct bundle_file policy; /* without the stored parameters (settings.h) */
    struct bundle_file modules[BUNDLE_MODULES_MAX];
    size_t n_modules;
};

/* Splits a text into its files. A text that is not a well-formed bundle has no modules. */
void bundle_split(const char *text, size_t len, struct bundle *ret);

/* Writes the file of a module, relative to the policy's directory: "a.b" is in "a/b.lua". */
#define BUNDLE_PATH_SIZE (BUNDLE_NAME_MAX + sizeof ".lua")
void bundle_module_path(const char *name, char ret[BUNDLE_PATH_SIZE]);

/* Returns a module's NUL-terminated source, which the caller frees. */
typedef int bundle_reader(const void *ctx, const char *name, char **ret, struct err *err);

/* Bundles a policy with the modules that it requires, directly or indirectly. A text that is
 * already a bundle keeps its own modules. `file` names the policy in messages. *ret is
 * NUL-terminated, and the caller frees it. */
int bundle_make(const char *text, size_t len, const char *file, bundle_reader *reader,
                const void *ctx, char **ret, size_t *ret_len, struct err *err);

#endif
