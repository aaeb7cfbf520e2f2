#include "agent/ctl/certificates/invitation.h"

#include <ctype.h>
#include <poll.h>
#include <sys/random.h>
#include <unistd.h>

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/local_time.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "tls/signed/passkey.h"

#define ID_DOMAIN "skein.invitation/1"
#define CODE_DOMAIN "skein.invitation-code/1"
#define CODE_DIGITS 8
#define CODE_VALUES 100000000
#define CODE_SOURCE_DIGITS 12 /* of the digest; a JavaScript number holds these 48 bits */
#define CODE_ATTEMPTS 3
#define POLL_MS 1000
#define SCHEME "https://"

/* ---- the link ---- */

/* Browsers offer passkeys only over HTTPS, and only under a DNS name. */
static int parse_origin(const char *address, char **ret, struct err *err)
{
    _cleanup_(freep) char *origin =
        xasprintf("%s%s", strstr(address, "://") == NULL ? SCHEME : "", address);
    for (char *c = origin; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (!starts_with(origin, SCHEME))
        return err_set(err, ERR_INVALID, "passkeys require HTTPS; pass --console https://NAME");

    char *authority = origin + strlen(SCHEME), *path = authority + strcspn(authority, "/#");
    if (path[0] == '/' && path[1] != '\0' && path[1] != '#')
        return err_set(err, ERR_INVALID, "the console's address cannot have a path");
    *path = '\0';

    _cleanup_(freep) char *name = xasprintf("%.*s", (int)strcspn(authority, ":"), authority);
    bool is_dns_name = consists_of(name, LETTERS DIGITS ".-", PASSKEY_RP_SIZE - 1) &&
                       !consists_of(name, DIGITS ".", PASSKEY_RP_SIZE - 1);
    if (!is_dns_name || !passkey_origin_fits(origin, name))
        return err_set(
            err, ERR_INVALID,
            "passkeys require a DNS name, not an IP address; pass --console https://NAME[:PORT]");
    *ret = TAKE_PTR(origin);
    return 0;
}

static int find_origin(const struct cli *cli, const char *address, char **ret, struct err *err)
{
    _cleanup_json_ json_t *config = NULL;
    if (address != NULL)
        return parse_origin(address, ret, err);
    if (cli_get(cli, "/v1/config", &config, err) < 0)
        return -(int)err->code;
    address = text_of(
        json_find_object_by_string(json_at(config, "settings"), "key", "notices.console"), "value");
    if (address[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "the console's address is unknown; pass --console URL, or run: skein config "
                       "set notices.console https://NAME:7443");
    return parse_origin(address, ret, err);
}

/* Sends the state to the leader, and keeps the first passkey that it returns. */
static int exchange(struct invitation *inv, const char *state, struct err *err)
{
    /* With the nonce, an attacker could search for a passkey that has the user's code. */
    const char *nonce = inv->passkey != NULL ? inv->nonce : NULL;
    _cleanup_json_ json_t *response = NULL;
    _cleanup_json_ json_t *message = json_pack("{s:s, s:s, s:s*, s:O*}", "id", inv->id, "state",
                                               state, "nonce", nonce, "passkey", inv->passkey);
    _cleanup_(freep) char *body = json_dumps(message, JSON_COMPACT);
    int rc = cli_call(inv->cli, "/v1/invitations", body, &response, err);
    if (rc == 0 && inv->passkey == NULL && json_is_object(json_at(response, "passkey")))
        inv->passkey = json_incref(json_at(response, "passkey"));
    return rc;
}

int invitation_open(struct invitation *inv, const char *address, msec lifetime, struct err *err)
{
    uint8_t random[HASH_SIZE];
    char digest[HASH_HEX_SIZE];
    REQUIRE(getrandom(random, sizeof random, 0) == sizeof random);
    hash_hex(random, inv->nonce);
    _cleanup_json_ json_t *committed =
        json_pack("{s:s, s:s}", "nonce", inv->nonce, "user", inv->user);
    if (find_origin(inv->cli, address, &inv->origin, err) < 0 ||
        canon_digest(ID_DOMAIN, committed, digest, err) < 0)
        return -(int)err->code;
    snprintf(inv->id, sizeof inv->id, "%.*s", INVITATION_ID_SIZE - 1, digest);
    inv->deadline = clock_since_power() + lifetime;

    int rc = exchange(inv, "open", err);
    if (rc < 0)
        return rc;
    local_time_printf(
        inv->to,
        "Send this link to %s. It works once, until %s:\n\n  %s/#/invite/%s/%s\n\n"
        "Waiting for the passkey. Keep this command running, or press Ctrl-C to cancel.\n",
        inv->user, TIME_TEXT((clock_wall() + lifetime) / 1000 * 1000), inv->origin, inv->user,
        inv->id);
    fflush(inv->to);
    return 0;
}

/* ---- the passkey and its code ---- */

static int check_deadline(const struct invitation *inv, struct err *err)
{
    if (clock_since_power() < inv->deadline)
        return 0;
    return err_set(
        err, ERR_EXPIRED,
        "the invitation has expired, and nothing was changed; --expires allows more time");
}

struct passkey_watch {
    struct invitation *invitation;
    bool was_connected;
};

static int look_for_passkey(struct wait_loop *loop, struct err *err)
{
    struct passkey_watch *w = loop->arg;
    struct err failure;
    if (check_deadline(w->invitation, err) < 0)
        return WAIT_FAILED;
    /* An election or an agent's restart must not end the invitation. */
    bool is_connected = exchange(w->invitation, "open", &failure) == 0;
    if (w->was_connected && !is_connected)
        fprintf(stderr, "warning: cannot reach the leader (%s); retrying\n",
                err_name(failure.code));
    w->was_connected = is_connected;
    return w->invitation->passkey != NULL ? WAIT_DONE : WAIT_PENDING;
}

static int wait_for_passkey(struct invitation *inv, struct err *err)
{
    struct passkey_watch w = {.invitation = inv, .was_connected = true};
    return wait_run(&(struct wait_loop){.arg = &w}, look_for_passkey, err);
}

static int check_passkey(const struct invitation *inv, struct err *err)
{
    _cleanup_(passkey_done) struct passkey passkey = {0};
    struct err untrusted; /* its message quotes the sender */
    if (passkey_read(inv->passkey, &passkey, &untrusted) < 0)
        return err_set(err, ERR_DENIED, "the link was used with an invalid passkey");
    if (strcmp(passkey.person, inv->user) != 0 || !passkey_origin_fits(inv->origin, passkey.rp))
        return err_set(
            err, ERR_DENIED,
            "the link was used with a passkey of %s for %s, which is not what you invited",
            passkey.person, passkey.rp);
    return 0;
}

static int compute_code(const struct invitation *inv, char ret[CODE_DIGITS + 1], struct err *err)
{
    char digest[HASH_HEX_SIZE];
    _cleanup_json_ json_t *both =
        json_pack("{s:s, s:O}", "nonce", inv->nonce, "passkey", inv->passkey);
    if (canon_digest(CODE_DOMAIN, both, digest, err) < 0)
        return -(int)err->code;
    digest[CODE_SOURCE_DIGITS] = '\0';
    snprintf(ret, CODE_DIGITS + 1, "%0*llu", CODE_DIGITS, strtoull(digest, NULL, 16) % CODE_VALUES);
    return 0;
}

/* Reads the digits of the next line that has any. Meanwhile, repeats the nonce for a new leader. */
static int read_code(struct invitation *inv, struct buf *ret, struct err *err)
{
    while (check_deadline(inv, err) == 0) {
        struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
        struct err retried;
        char c;
        if (poll(&input, 1, POLL_MS) <= 0) {
            exchange(inv, "claimed", &retried);
            continue;
        }
        if (read(STDIN_FILENO, &c, 1) != 1)
            return ret->len > 0
                       ? 0
                       : err_set(err, ERR_CANCELLED,
                                 "no code was entered on standard input, and nothing was changed");
        if (c == '\n' && ret->len > 0)
            return 0;
        if (isdigit((unsigned char)c) && ret->len <= CODE_DIGITS)
            buf_add(ret, &c, 1);
    }
    return -(int)err->code;
}

int invitation_confirm(struct invitation *inv, struct err *err)
{
    char code[CODE_DIGITS + 1];
    if (wait_for_passkey(inv, err) < 0 || check_passkey(inv, err) < 0 ||
        compute_code(inv, code, err) < 0)
        return -(int)err->code;
    fprintf(inv->to,
            "A passkey for %s and its subdomains has arrived.\n"
            "Ask %s, in person or by phone, for the code that the page shows.\n",
            text_of(inv->passkey, "rp"), inv->user);
    fflush(inv->to);
    for (int attempt = 0; attempt < CODE_ATTEMPTS; attempt++) {
        _cleanup_(buf_done) struct buf entered = {0};
        fputs(attempt == 0 ? "Code: " : "That code does not match. Code: ", stderr);
        if (read_code(inv, &entered, err) < 0)
            return -(int)err->code;
        if (text_is(entered.data, code))
            return 0;
    }
    return err_set(err, ERR_DENIED,
                   "the code does not match, so the passkey may not belong to %s; nothing was "
                   "changed, and the link is no longer valid",
                   inv->user);
}

void invitation_close(struct invitation *inv, const char *state)
{
    struct err ignored; /* the state only informs the page */
    exchange(inv, state, &ignored);
}

void invitation_done(struct invitation *inv)
{
    free(inv->origin);
    json_decref(inv->passkey);
}
