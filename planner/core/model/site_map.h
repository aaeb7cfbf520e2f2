/* site_map.h - the networks and storage that a VM gets when it migrates to another site. Pure.
 *
 * A link has rules, which the cluster settings define. The rules that apply to one migration are
 * its map, which is part of the plan. The planner and both hosts derive the map independently.
 * Rules and maps are lists of the form "FROM=TO,FROM=TO". */
#ifndef SKEIN_PLANNER_CORE_MODEL_SITE_MAP_H
#define SKEIN_PLANNER_CORE_MODEL_SITE_MAP_H

#include <jansson.h>

#include "proto/base/util.h"

#include "proto/base/err.h"

#define SITE_MAP_NAME_SIZE 256

enum site_map_kind { SITE_MAP_NETWORKS, SITE_MAP_POOLS, SITE_MAP_REPLICATED, SITE_MAP_POLICIES };

/* Each list may be NULL. */
struct site_rules {
    const char *networks;
    const char *pools;      /* each side is a pool's name or a directory */
    const char *replicated; /* names of shared storage, without "=" */
    bool reversed;          /* the VM migrates from the right side to the left side */
};

/* All zero: the VM keeps its networks and paths. */
struct site_map {
    char networks[512];
    char pools[256]; /* the left side is a directory if the source has no pool for it */
    char directories[512];
    char replicated[256];
};

/* The "KIND:VALUE" offers of a host, which name the directories of its pools. */
struct site_map_host {
    const char *name;
    const char *const *offers;
    size_t n_offers;
};

struct site_map_move {
    bool (*uses)(const void *vm, enum site_map_kind kind, const char *name);
    const void *vm;
    bool copies_disks;
    struct site_map_host from, to;
};

/* Checks a setting's value. *ret, which the caller frees, gets the list without extra spaces, and
 * with both sides exchanged if swap is set. */
int site_rules_normalise(enum site_map_kind kind, const char *text, bool swap, char **ret,
                         struct err *err);

/* Reads the next item of a list. An item without "=" has the same name on both sides. */
bool site_map_next(const char **list, char from[SITE_MAP_NAME_SIZE], char to[SITE_MAP_NAME_SIZE]);
/* Looks a name up on the left side, or on the right side if reversed. ret may be NULL. */
bool site_map_find(const char *list, bool reversed, const char *name, char *ret);

/* ERR_INCOMPATIBLE, with the cause NETWORK or STORAGE: the rules cannot be applied to this VM. */
int site_map_make(const struct site_rules *rules, const struct site_map_move *move,
                  struct site_map *ret, struct err *err);
bool site_map_is_empty(const struct site_map *map);
bool site_map_equal(const struct site_map *a, const struct site_map *b);

/* The directory of a host's pool, borrowed from its offers, or NULL. */
const char *site_map_directory_of(const struct site_map_host *host, const char *pool);
/* The path of a disk's copy on the destination, to be freed. map may be NULL. */
char *site_map_path(const struct site_map *map, const char *path);
bool need_has_kind(const char *need,
                   const char *kind); /* need is "KIND@OF:VALUE" or "KIND:VALUE" */
/* Translates a "KIND@OF:VALUE" need. Returns NULL if the map does not affect the need, and "" if
 * the need no longer applies. The caller frees the result. */
char *site_map_need(const struct site_map *map, const char *need);

/* The map in the parameters of a plan's action. */
void site_map_write(const struct site_map *map, json_t *parameters);
int site_map_read(const json_t *parameters, const char *place, struct site_map *ret,
                  struct err *err);

#endif
