/* api/parts.c - answers between agents. One that is larger than a frame, as the VMs or the snapshot
 * of a large fleet are, goes packed and in parts, which follow each other on the link. */
#include <stdio.h>

#include "agent/core/api/api_priv.h"
#include "proto/codec.h"

#define TEXT_MAX ((size_t)64 << 20) /* of an answer that is unpacked */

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
    _cleanup_(buf_done) struct buf packed = {0};
    size_t parts = parts_compress(text, len, &packed);
    for (size_t i = 0; i < parts; i++) {
        ProtobufCBinaryData part = parts_get(&packed, i);
        send_part(s, to, status, (char *)part.data, part.len, i, parts);
    }
    return parts > 0;
}

void api_send_text(struct step *s, const struct caller *to, unsigned status, const char *text,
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
    api_send_text(s, to, status, text, strlen(text));
}

void api_answer_forwarded(struct step *s, const char *host, uint64_t id, unsigned status,
                          const char *text, size_t len)
{
    struct caller to = {.remote = true, .takes_parts = true, .id = id};
    snprintf(to.host, sizeof to.host, "%s", host);
    api_send_text(s, &to, status, text, len);
}

bool api_parts_add(struct parts *p, uint64_t id, const Skein__ApiAnswer *given,
                   struct buf *ret_text)
{
    const struct message_part part = {id, given->part, given->parts, given->body};
    return parts_assemble(p, &part, TEXT_MAX, ret_text);
}
