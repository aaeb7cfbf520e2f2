/* api/parts.c - answers between agents. One that is larger than a frame, as the VMs or the snapshot
 * of a large fleet are, goes packed and in parts, which follow each other on the link. */
#include <stdio.h>
#include <zstd.h>

#include "agent/core/api/api_priv.h"
#include "proto/codec.h"

#define PART_MAX (CODEC_FRAME_MAX - 4096)
#define PARTS_MAX 3                 /* a link lets 4 MiB wait: other frames need room, too */
#define TEXT_MAX ((size_t)64 << 20) /* of an answer that is unpacked */
#define LEVEL 1                     /* zstd's quickest: the planner's loop waits for it */

/* parts 0: data is the whole answer, as text. */
static void send_part(struct step *s, const struct caller *to, unsigned status, char *data,
                      size_t len, size_t part, size_t parts)
{
    Skein__ApiAnswer answer = SKEIN__API_ANSWER__INIT;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    CODEC_SET(&answer, status, status);
    CODEC_SET(&answer, body, (ProtobufCBinaryData){.data = (uint8_t *)data, .len = len});
    answer.has_part = answer.has_parts = parts > 0;
    answer.part = (uint32_t)part;
    answer.parts = (uint32_t)parts;
    reply.kind_case = SKEIN__REPLY__KIND_API;
    reply.api = &answer;
    effect_reply(s, to->host, to->id, &reply, NULL);
}

/* False: it is too large even so, and nothing was sent. */
static bool send_packed(struct step *s, const struct caller *to, unsigned status, const char *text,
                        size_t len)
{
    size_t room = (size_t)PARTS_MAX * PART_MAX;
    _cleanup_(freep) char *packed = xmalloc(room);
    size_t size = ZSTD_compress(packed, room, text, len, LEVEL);
    if (ZSTD_isError(size))
        return false;
    size_t parts = (size + PART_MAX - 1) / PART_MAX;
    for (size_t i = 0; i < parts; i++)
        send_part(s, to, status, packed + i * PART_MAX, MIN(PART_MAX, size - i * PART_MAX), i,
                  parts);
    return true;
}

static void send_text(struct step *s, const struct caller *to, unsigned status, const char *text,
                      size_t len)
{
    struct err err;
    if (len <= PART_MAX) {
        send_part(s, to, status, (char *)text, len, 0, 0);
    } else if (!to->takes_parts || len > TEXT_MAX || !send_packed(s, to, status, text, len)) {
        err_set(&err, ERR_LIMIT,
                "a response of %zu KiB is too large to forward; run the command on host %s",
                len >> 10, s->conf->host);
        effect_reply(s, to->host, to->id, NULL, &err);
    }
}

void api_send_answer(struct step *s, const struct caller *to, unsigned status, json_t *body)
{
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    json_decref(body);
    REQUIRE(text != NULL);
    send_text(s, to, status, text, strlen(text));
}

void api_answer_forwarded(struct step *s, const char *host, uint64_t id, unsigned status,
                          const char *text, size_t len)
{
    struct caller to = {.remote = true, .takes_parts = true, .id = id};
    snprintf(to.host, sizeof to.host, "%s", host);
    send_text(s, &to, status, text, len);
}

static void unpack(const struct buf *packed, struct buf *ret)
{
    unsigned long long len = ZSTD_getFrameContentSize(packed->data, packed->len);
    if (len == 0 || len > TEXT_MAX) /* also: not known, not zstd */
        return;
    _cleanup_(freep) char *text = xmalloc((size_t)len);
    if (ZSTD_decompress(text, (size_t)len, packed->data, packed->len) == (size_t)len)
        *ret = (struct buf){.data = TAKE_PTR(text), .len = (size_t)len, .cap = (size_t)len};
}

void api_parts_done(struct api_parts *p)
{
    buf_done(&p->packed);
    *p = (struct api_parts){0};
}

bool api_parts_add(struct api_parts *p, uint64_t id, const Skein__ApiAnswer *given,
                   struct buf *ret_text)
{
    if (given->part == 0) {
        api_parts_done(p);
        p->id = id;
    }
    bool follows =
        p->id == id && given->part == p->next && given->parts <= PARTS_MAX && given->body.len > 0;
    if (!follows)
        return true;
    buf_add(&p->packed, given->body.data, given->body.len);
    if (++p->next < given->parts)
        return false;
    unpack(&p->packed, ret_text);
    api_parts_done(p);
    return true;
}
