/* publication.h - sends the identity directory's documents to the cluster, and waits until the
 * hosts hold them. */
#ifndef SKEIN_AGENT_CTL_CERTIFICATES_PUBLICATION_H
#define SKEIN_AGENT_CTL_CERTIFICATES_PUBLICATION_H

#include "agent/ctl/certificates/identity_dir.h"

struct publication {
    struct identity_dir *dir;
    const char *const *without; /* hosts that are not waited for; ends with NULL; may be NULL */
    bool reachable_only;        /* unreachable hosts are not waited for either */
    bool is_forced;             /* hosts and their VMs may be locked out, as with `without` */
    int seconds;

    /* publication_send() sets these members. */
    int64_t number; /* as hosts report it */
    char digest[17];
    json_t *issued; /* owned; the directory's certificates */
    char *crl;      /* owned */
};

void publication_done(struct publication *p);

/* Publishes the documents as they are on disk. If the cluster refuses them because it holds others,
 * this command's change of the roster is taken back. */
int publication_send(struct publication *p, struct err *err);

enum publication_goal {
    HOSTS_HOLD_DOCUMENTS,
    HOSTS_HAVE_RENEWED, /* they also have certificates from the newest root CA */
};

/* Unlocks the directory, and prints the progress until all hosts have reached the goal. */
int publication_wait(const struct publication *p, enum publication_goal goal, struct err *err);
/* Appends the hosts that have not renewed their certificates to a list with commas. */
int publication_list_unrenewed(const struct publication *p, struct buf *names, struct err *err);

/* Publishes a command's change, and waits for all reachable hosts except `without`, which may be
 * NULL. The error says whether the change is still saved in the directory. */
int publication_run(struct identity_dir *dir, const char *without, struct err *err);

#endif
