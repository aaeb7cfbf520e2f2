/* guard_address.c - decides whether a VM's memory may go to the address that the agent names.
 *
 * QEMU's check of the certificate is not enough: a migration may run without TLS, and an agent's
 * certificate has the same host name as that of its QEMU. The first matching row decides:
 *
 * | no address                                 | yes: the destination's libvirt chooses it  |
 * | a valid seal of the destination            | only the sealed address                    |
 * | the address that it sealed last            | yes                                        |
 * | TLS, and it has never sealed an address    | yes: it may have no key that can seal      |
 * | its host name resolves to the address      | yes                                        |
 * | anything else                              | no                                         | */
#include <netdb.h>

#include "agent/hostd/guard_priv.h"
#include "proto/base/texts.h"

static bool resolves_to(const char *host, const char *address)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    char text[NI_MAXHOST];
    bool found = strcmp(host, address) == 0;
    if (found || getaddrinfo(host, NULL, &hints, &list) != 0)
        return found;
    for (const struct addrinfo *a = list; a != NULL && !found; a = a->ai_next)
        found = getnameinfo(a->ai_addr, a->ai_addrlen, text, sizeof text, NULL, 0,
                            NI_NUMERICHOST) == 0 &&
                strcmp(text, address) == 0;
    freeaddrinfo(list);
    return found;
}

const struct address_proofs guard_address_proofs = {trust_open_address_seal, resolves_to};

int guard_verify_migration_address(const struct check *c, struct err *err)
{
    struct guard *g = c->guard;
    const char *host = c->grant.move.to, *address = c->asked->move.migration_address;
    _cleanup_(freep) char *sealed = NULL;
    struct err why = {.msg = "it has sent no signature"};

    pthread_mutex_lock(&g->lock);
    _cleanup_(freep) char *last = ledger_read_sealed_address(g->ledger, host);
    if (c->asked->address_seal != NULL &&
        g->proofs->open_seal(g->store, c->asked->address_seal, host, c->wall, &sealed, &why) == 0 &&
        !texts_equal(sealed, last))
        ledger_write_sealed_address(g->ledger, host, sealed);
    guard_unlock(g);

    if (address[0] == '\0' || texts_equal(address, sealed))
        return 0;
    if (sealed != NULL)
        return err_set(err, ERR_DENIED, "%s has signed the migration address \"%s\", not %s", host,
                       sealed, address);
    if (texts_equal(address, last) || (last == NULL && !c->grant.move.how.plain) ||
        g->proofs->resolves_to(host, address))
        return 0;
    return err_set(err, ERR_DENIED,
                   "%s has not proven that %s is its migration address: %s; see skein-hostd(8)",
                   host, address, why.msg);
}
