/* roster_preview.h - shows what a change of the roster or a revocation would end, before it is
 * signed, and lets the signing admin take it over. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_ROSTER_PREVIEW_H
#define SKEIN_AGENT_CTL_CERTIFICATES_ROSTER_PREVIEW_H

#include "agent/ctl/common/cli.h"
#include "tls/authority/authority.h"

enum preview_mode {
    PREVIEW_ASK,        /* on a terminal, ask before anything is taken over */
    PREVIEW_UNATTENDED, /* never ask */
    PREVIEW_ONLY,       /* --dry-run: fail with ERR_CANCELLED after the preview */
};

struct roster_preview {
    const struct cli *cli; /* NULL: the cluster cannot be asked */
    FILE *to;              /* for the changes; warnings go to stderr */
    enum preview_mode mode;
    /* Without either flag, high availability, settings and tags are taken over. Standing orders,
     * holds and freezes need an answer or a flag. */
    bool takes_over; /* --take-over */
    bool
        lets_end; /* --no-take-over, or --force of a revocation: sign nothing, and refuse nothing */
    bool restores_ha; /* the caller enables high availability again after the change */
    json_t *result;   /* owned; the last preview, for -o json; NULL: there was none */
};

/* The options (declare.h) that set these flags. */
#define HANDOVER_OPTIONS(takes_over, lets_end)                                                     \
    OPTION("--take-over", takes_over,                                                              \
           "sign the user's automatic policies, high availability, settings,\n"                    \
           "tags, holds and freezes with your key, without a question"),                           \
        OPTION("--no-take-over", lets_end,                                                         \
               "take nothing over, even if high availability then stops")

/* The authority's `review` callback. `preview` is a struct roster_preview. */
int roster_preview_change(void *preview, const struct authority *a, const struct roster *next,
                          const struct identity *admin, struct err *err);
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
