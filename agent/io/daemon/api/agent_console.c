#include "agent/io/daemon/api/agent_console.h"

#include <sys/random.h>

#include "agent/console/assets.h"
#include "agent/io/http/json.h"
#include "proto/canon.h"

#define SESSION "/console/session"
#define SIGN_OUT "/console/sign-out"
#define SESSION_DOMAIN "skein.session/1" /* keeps a sign-in from being valid as a command */
#define SESSIONS_MAX 256
#define SESSION_MS ((msec)12 * 3600000)
#define CHALLENGES_MAX 256 /* the oldest makes way: who asks in vain keeps nobody out for long */
#define CHALLENGE_MS ((msec)300000)

struct challenge {
    uint8_t bytes[HASH_SIZE]; /* the digest that the passkey signs */
    msec until;               /* wall; 0: spent */
};

struct session {
    char cookie[HTTP_COOKIE_SIZE];
    char person[NAME_SIZE];
    char passkey[HASH_HEX_SIZE]; /* digest of its id: it ends with the passkey */
    msec until;
};

struct console {
    const struct trust_store *trust;
    char *host;
    struct challenge *challenges; /* both grow to their most, and then are rings */
    struct session *sessions;
    size_t n_challenges, n_sessions;
    unsigned next_challenge, next_session;
};

struct console *console_new(const struct trust_store *trust, const char *host)
{
    struct console *c = xcalloc(1, sizeof *c);
    c->trust = trust;
    c->host = xstrdup(host);
    return c;
}

void console_free(struct console *c)
{
    if (c == NULL)
        return;
    free(c->challenges);
    free(c->sessions);
    free(c->host);
    free(c);
}

bool console_serves(const char *path)
{
    struct asset asset;
    return strcmp(path, SESSION) == 0 || strcmp(path, SIGN_OUT) == 0 || asset_find(path, &asset);
}

static void draw(uint8_t ret[HASH_SIZE])
{
    REQUIRE(getrandom(ret, HASH_SIZE, 0) == HASH_SIZE);
}

/* ---- who looks ---- */

static bool is_named(const struct roster *roster, const struct session *s)
{
    char digest[HASH_HEX_SIZE];
    for (size_t i = 0; i < roster->n_passkeys; i++) {
        hash_sha256_hex(roster->passkeys[i].id, strlen(roster->passkeys[i].id), digest);
        if (strcmp(digest, s->passkey) == 0 && strcmp(roster->passkeys[i].person, s->person) == 0)
            return true;
    }
    return false;
}

int console_admit(struct console *c, const char *cookie, msec wall, char ret_name[NAME_SIZE],
                  struct err *err)
{
    for (size_t i = 0; i < c->n_sessions; i++) {
        struct session *s = &c->sessions[i];
        if (s->until <= wall || strcmp(s->cookie, cookie) != 0)
            continue;
        if (!is_named(trust_roster(c->trust), s)) {
            *s = (struct session){0};
            break;
        }
        memcpy(ret_name, s->person, NAME_SIZE);
        return 0;
    }
    return err_set(err, ERR_UNAUTHENTICATED, "the session has ended; sign in again");
}

/* Returns the session of the request's cookie, or NULL. */
static struct session *find_session(struct console *c, struct http *http, uint64_t token, msec wall)
{
    const char *cookie = http_get_cookie(http, token);
    for (size_t i = 0; i < c->n_sessions; i++)
        if (c->sessions[i].until > wall && strcmp(c->sessions[i].cookie, cookie) == 0)
            return &c->sessions[i];
    return NULL;
}

static void end_session(struct console *c, struct http *http, uint64_t token, msec wall)
{
    struct session *s = find_session(c, http, token, wall);
    if (s != NULL)
        *s = (struct session){0};
    http_json_answer(http, token, 200, json_object());
    http_judge(http); /* ends the session's event streams */
}

static json_t *domains(const struct roster *roster)
{
    json_t *list = json_array();
    for (size_t i = 0; i < roster->n_passkeys; i++)
        if (!json_list_contains(list, roster->passkeys[i].rp))
            json_array_append_new(list, json_string(roster->passkeys[i].rp));
    return list;
}

static void say_session(struct console *c, struct http *http, uint64_t token, const char *guest,
                        msec wall)
{
    const struct cluster *cluster = trust_cluster(c->trust);
    if (c->n_challenges < CHALLENGES_MAX)
        c->challenges = xrealloc(c->challenges, ++c->n_challenges, sizeof *c->challenges);
    struct challenge *new = &c->challenges[c->next_challenge++ % CHALLENGES_MAX];
    char hex[HASH_HEX_SIZE];
    draw(new->bytes);
    new->until = wall + CHALLENGE_MS;
    hash_hex(new->bytes, hex);
    _cleanup_(freep) char *canonical = xasprintf("{\"challenge\":\"%s\"}", hex);
    hash_domain(SESSION_DOMAIN, canonical, strlen(canonical), new->bytes);
    http_json_answer(http, token, 200,
                     json_pack("{s:s?, s:s, s:s, s:s, s:o, s:s, s:s, s:b}", "person",
                               guest[0] != '\0' ? guest : NULL, "signs", "passkey", "cluster",
                               cluster->name, "cluster_uuid", cluster->uuid, "domains",
                               domains(trust_roster(c->trust)), "challenge", hex, "host", c->host,
                               "can_sign_out", find_session(c, http, token, wall) != NULL));
}

/* ---- a session begins ---- */

/* By whichever challenge it is that was signed: each is good for one session. */
static int judge(struct console *c, const json_t *assertion, msec wall, char ret_name[NAME_SIZE],
                 struct err *err)
{
    int rc = err_set(err, ERR_UNAUTHENTICATED, "the page is out of date; reload the page");
    for (size_t i = 0; i < c->n_challenges; i++) {
        struct challenge *one = &c->challenges[i];
        if (one->until <= wall)
            continue;
        rc = trust_passkey(c->trust, assertion, one->bytes, ret_name, err);
        if (rc == 0)
            one->until = 0;
        if (rc != -(int)ERR_UNAUTHENTICATED)
            return rc;
    }
    return rc;
}

static void begin_session(struct console *c, struct http *http, uint64_t token, msec wall,
                          const Skein__ApiCall *call)
{
    _cleanup_json_ json_t *assertion = NULL;
    struct session s = {.until = wall + SESSION_MS};
    struct err err = {0};
    uint8_t random[HASH_SIZE];
    if (canon_parse((const char *)call->body.data, call->body.len, "assertion", &assertion, &err) <
            0 ||
        judge(c, assertion, wall, s.person, &err) < 0) {
        http_json_err(http, token, &err, err.code == ERR_DENIED ? 403 : 401);
        return;
    }
    draw(random);
    hash_hex(random, s.cookie);
    hash_sha256_hex(json_string_value(json_object_get(assertion, "id")),
                    strlen(json_string_value(json_object_get(assertion, "id"))), s.passkey);
    if (c->n_sessions < SESSIONS_MAX)
        c->sessions = xrealloc(c->sessions, ++c->n_sessions, sizeof *c->sessions);
    c->sessions[c->next_session++ % SESSIONS_MAX] = s;
    http_answer_cookie(http, token, s.cookie, "{}");
}

void console_call(struct console *c, struct http *http, uint64_t token, const char *guest,
                  msec wall, const Skein__ApiCall *call)
{
    struct asset asset;
    struct err err;
    bool get = strcmp(call->method, "GET") == 0;
    if (get && asset_find(call->path, &asset)) {
        http_answer_asset(http, token, &asset);
    } else if (strcmp(call->path, SESSION) == 0 && get) {
        say_session(c, http, token, guest, wall);
    } else if (strcmp(call->path, SESSION) == 0 && strcmp(call->method, "POST") == 0) {
        begin_session(c, http, token, wall, call);
    } else if (strcmp(call->path, SIGN_OUT) == 0 && strcmp(call->method, "POST") == 0) {
        end_session(c, http, token, wall);
    } else {
        err_set(&err, ERR_UNSUPPORTED, "method %s is not allowed for %s", call->method, call->path);
        http_json_err(http, token, &err, 405);
    }
}
