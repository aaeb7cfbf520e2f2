/* driver.h - who carries a move out where another manager owns the VMs.
 *
 * A driver speaks to one manager as a whole, and knows nothing of plans, approvals, journals or the
 * host that it runs on. It is opened only on the hosts that hold the credentials; the core there
 * (agent/core/managers/holder.h) verifies, journals, and calls it.
 *
 * Every operation but open and close blocks, and runs in a worker thread, several at once; look
 * never beside another look. One operation takes MANAGER_CALL_MS at most. Hosts have the manager's
 * names throughout. What a manager answers is outside input: drivers bound it. Texts are made fit
 * for the wire by the caller.
 *
 * Errors are one line that names the manager, without secrets. ERR_UNAUTHENTICATED: it refuses the
 * credentials, renewed or not; ERR_DENIED: they lack a right; ERR_UNAVAILABLE: it does not answer.
 */
#ifndef SKEIN_AGENT_IO_MANAGERS_DRIVER_H
#define SKEIN_AGENT_IO_MANAGERS_DRIVER_H

#include "agent/core/base/manager_call.h"
#include "proto/base/err.h"

#define MANAGER_CALL_MS 90000
#define MANAGER_CLOSE_DEFERRED 1 /* see close_host */

/* The configuration's group "manager"; "" where a key is absent. Borrowed during open(). */
struct manager_conf {
    const char *credentials; /* a file, in the manager's own form */
    const char *url;         /* of its API, where the credentials do not say */
    const char *ca;          /* a file of authorities for its certificate; "": the system's */
    const char *cloud;       /* which of several that the credentials name */
};

struct manager_driver; /* begins with its ops */

struct manager_ops {
    /* Checks the settings and prepares, without a word to the manager. */
    int (*open)(const struct manager_conf *conf, struct manager_driver **ret, struct err *err);
    void (*close)(struct manager_driver *m);
    /* All hosts, all VMs that are on one, all rules. *ret is freed by
     * skein__manager_facts__free_unpacked(). */
    int (*look)(struct manager_driver *m, Skein__ManagerFacts **ret, struct err *err);
    /* Right before a move, changing nothing: is the VM on move->from, idle, and free to go? If so,
     * whatever follow() needs to find this move among the VM's migrations. ERR_CONFLICT: not now;
     * ERR_INCOMPATIBLE: not as it is. */
    int (*prepare)(struct manager_driver *m, const struct manager_move *move,
                   char ret_mark[MANAGER_TEXT_MAX], struct err *err);
    /* Asks for the move; called once for a key, ever. 0: the manager has taken it on. ERR_UNKNOWN
     * and ERR_TIMEOUT: it may have, follow() will tell. Any other error: it certainly has not. */
    int (*begin)(struct manager_driver *m, const struct manager_move *move, struct err *err);
    /* How far it is, by move alone: the agent may have been restarted since begin(). DONE and
     * FAILED only once the manager has finished with the VM. An error says nothing of the move. */
    int (*follow)(struct manager_driver *m, const struct manager_move *move,
                  struct manager_progress *ret, struct err *err);
    /* Of this move, never of another of the VM's. Repeated every few seconds until follow() tells
     * its end, whatever they return. force: finish it now; NULL: the manager cannot. */
    int (*abort)(struct manager_driver *m, const struct manager_move *move, struct err *err);
    int (*force)(struct manager_driver *m, const struct manager_move *move, struct err *err);
    /* The manager shall put no VM on the host, for this reason; "": it may again. What others have
     * closed is left as it is. look() then shows it as ManagerHost.ours. NULL: it is not told.
     * The reason begins with the host's state: cordoned, draining, maintenance or standby.
     * MANAGER_CLOSE_DEFERRED: the manager cannot close the host yet, and nothing was changed. */
    int (*close_host)(struct manager_driver *m, const char *host, const char *reason,
                      struct err *err);
};

struct manager_driver {
    const struct manager_ops *ops;
};

#endif
