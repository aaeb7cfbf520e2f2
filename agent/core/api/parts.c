/* api/parts.c - answers between agents. One that is larger than a frame, as the VMs or the snapshot
 * of a large fleet are, goes packed and in parts, which follow each other on the link. */
#include <stdio.h>

#include "agent/core/api/parts.h"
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

/* The last byte of a packed response is its number of parts, or 0 if it is plain text. */
int api_pack_response(const struct step *s, const struct caller *to, const char *text, size_t len,
                      struct buf *ret, struct err *err)
{
    uint8_t parts = 0;
    if (len <= PART_MAX)
        buf_add(ret, text, len);
    else if (to->takes_parts && len <= TEXT_MAX)
        parts = (uint8_t)parts_compress(text, len, ret);
    if (len > PART_MAX && parts == 0)
        return err_set(err, ERR_LIMIT,
                       "a response of %zu KiB is too large to forward; run the command on host %s",
                       len >> 10, s->conf->host);
    buf_add(ret, &parts, sizeof parts);
    return 0;
}

void api_send_packed(struct step *s, const struct caller *to, unsigned status,
                     const struct buf *packed)
{
    const struct buf body = {.data = packed->data, .len = packed->len - 1};
    size_t parts = (uint8_t)packed->data[body.len];
    if (parts == 0)
        send_part(s, to, status, body.data, body.len, 0, 0);
    for (size_t i = 0; i < parts; i++) {
        ProtobufCBinaryData part = parts_get(&body, i);
        send_part(s, to, status, (char *)part.data, part.len, i, parts);
    }
}

void api_send_text(struct step *s, const struct caller *to, unsigned status, const char *text,
                   size_t len)
{
    _cleanup_(buf_done) struct buf packed = {0};
    struct err err;
    if (api_pack_response(s, to, text, len, &packed, &err) < 0)
        effect_reply(s, to->host, to->id, NULL, &err);
    else
        api_send_packed(s, to, status, &packed);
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
