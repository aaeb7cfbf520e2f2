/* roster_preview.h - shows what a change of the roster or a revocation would end, before it is
 * signed. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_ROSTER_PREVIEW_H
#define SKEIN_AGENT_CTL_CERTIFICATES_ROSTER_PREVIEW_H

#include "agent/ctl/common/cli.h"
#include "tls/authority/authority.h"

enum preview_mode {
    PREVIEW_ASK,        /* on a terminal, ask before high availability ends */
    PREVIEW_UNATTENDED, /* refuse to end high availability */
    PREVIEW_ONLY,       /* --dry-run: fail with ERR_CANCELLED after the preview */
};

struct roster_preview {
    const struct cli *cli; /* NULL: the cluster cannot be asked */
    FILE *to;              /* for the changes; warnings go to stderr */
    enum preview_mode mode;
    json_t *result; /* owned; the last preview, for -o json; NULL: there was none */
};

/* The authority's `review` callback. `preview` is a struct roster_preview. */
int roster_preview_change(void *preview, const struct authority *a, const struct roster *next,
                          struct err *err);
/* Previews the revocation of a user's certificates. */
int roster_preview_revocation(struct roster_preview *preview, const struct authority *a,
                              const char *user, struct err *err);

/* Returns true if the error only says that a dry run has finished. */
static inline bool roster_preview_has_ended(const struct roster_preview *preview,
                                            const struct err *err)
{
    return preview->mode == PREVIEW_ONLY && err->code == ERR_CANCELLED;
}

#endif
