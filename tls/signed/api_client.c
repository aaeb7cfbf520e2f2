#include "tls/signed/api_client.h"

#include <stdio.h>

#include "tls/pki/handles.h"

const char api_client_priorities[] = TLS_PRIORITIES ":+SIGN-RSA-PSS-RSAE-SHA256";
const char host_priorities[] = TLS_PRIORITIES;

int api_client_judge(void *session, const struct anchor *people, const struct roster *roster,
                     const struct cluster *cluster, msec wall, struct api_client *ret,
                     struct err *err)
{
    struct chain chain = {0};
    struct subject subject;
    const struct roster_person *person;
    int rc = chain_of_peer(session, &chain, err);
    if (rc == 0)
        rc = anchor_verify(people, chain.crts, chain.n, cluster->name, USE_PERSON, wall, &subject,
                           err);
    chain_done(&chain);
    if (rc < 0 || (rc = roster_admit(roster, &subject, &person, err)) < 0)
        return rc;
    snprintf(ret->name, sizeof ret->name, "%s", person->name);
    ret->roles = person->roles;
    ret->not_before = subject.not_before;
    ret->not_after = subject.not_after;
    return 0;
}
