/* Requests to a leader's API: paths, queries, unsigned bodies, and signed commands behind a
 * signature that is always valid. Each line is "METHOD PATH[?QUERY] [BODY]". The voters apply what
 * the API proposes, and the resulting state must survive its own image. */
#include "tests/fuzz/fuzz.h"
#include "tests/unit/agent/core/api/api_fixture.h"

#define REQUESTS_MAX 8

static void send_request(struct world *w, char *line)
{
    const char *method = strsep(&line, " ");
    char *query = strsep(&line, " ");
    const char *path = strsep(&query, "?");
    if (path == NULL || !codec_text_ok(path, CODEC_NAME_MAX)) /* the HTTP server refuses it */
        return;
    call(w, method, path, query, line);
    for (size_t i = 0; i < w->out.n; i++)
        if (w->out.items[i].kind == EFFECT_PROPOSE) {
            commit_proposal(w);
            return;
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    _cleanup_(freep) char *text = strndup(len > 0 ? (const char *)bytes : "", len);
    struct world *w = world_new("hv1");
    struct err err = {0};
    char *rest = text;
    add_host(w, "hv3", false);
    for (int i = 0; i < REQUESTS_MAX && rest != NULL; i++)
        send_request(w, strsep(&rest, "\n"));

    Skein__StateImage *image = state_image(w->state);
    struct state *copy = state_new(&w->conf);
    if (state_restore(copy, image, &err) < 0)
        fprintf(stderr, "%s\n", err.msg);
    REQUIRE(err.code == ERR_OK);
    skein__state_image__free_unpacked(image, NULL);
    state_free(copy);
    world_free(w);
    return 0;
}
