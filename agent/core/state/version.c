#include "agent/core/state/version.h"

#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"

enum cluster_version state_cluster_version(const struct state *st)
{
    return MAX(st->version, st->announced_version);
}

int state_require_cluster_version(const struct state *st, enum cluster_version version,
                                  const char *feature, struct err *err)
{
    if (state_cluster_version(st) >= version)
        return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "%s requires Skein %s on all hosts, and until then the cluster behaves as %s; "
                   "to list the hosts to upgrade, run: skein status",
                   feature, cluster_version_name(version),
                   cluster_version_name(state_cluster_version(st)));
}

static int check_supported(uint32_t version, struct err *err)
{
    if (version > CLUSTER_VERSION_NEWEST)
        return err_set(err, ERR_UNSUPPORTED,
                       "cluster version %u requires a release of Skein after %s", version,
                       cluster_version_name(CLUSTER_VERSION_NEWEST));
    return 0;
}

int state_apply_cluster_version(struct state *st, uint32_t version, struct err *err)
{
    if (check_supported(version, err) < 0)
        return -(int)err->code;
    /* Two leaders in a row may have proposed the same version. */
    st->last.repeated = version <= st->version;
    bool leaves_0_7 = !st->last.repeated && st->version == CLUSTER_VERSION_0_7;
    if (!st->last.repeated)
        st->version = (enum cluster_version)version;
    if (leaves_0_7)
        state_0_7_convert(st);
    note_applied(st, STATE_VERSION, cluster_version_name(st->version), NULL);
    return 0;
}

int state_restore_cluster_version(struct state *st, const Skein__StateImage *image, struct err *err)
{
    if (check_supported(image->cluster_version, err) < 0)
        return -(int)err->code;
    if (image->cluster_version > st->version)
        st->version = (enum cluster_version)image->cluster_version;
    return 0;
}

void state_learn_cluster_version(struct state *st, uint32_t version)
{
    if (state_has_whole_log(st) || version > CLUSTER_VERSION_NEWEST)
        return;
    if (version > st->announced_version)
        st->announced_version = (enum cluster_version)version;
}
