#include "agent/io/http/peer_answer.h"

#include "proto/base/err.h"
#include "proto/base/util.h"

void peer_answer(peer_send *send, void *arg, const char *host, uint64_t id, unsigned status,
                 json_t *body)
{
    Skein__ApiAnswer given = SKEIN__API_ANSWER__INIT;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT);
    json_decref(body);
    REQUIRE(text != NULL);
    given.has_status = given.has_body = reply.has_id = 1;
    given.status = status;
    given.body = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    reply.id = id;
    reply.kind_case = SKEIN__REPLY__KIND_API;
    reply.api = &given;
    frame.kind_case = SKEIN__FRAME__KIND_REPLY;
    frame.reply = &reply;
    send(arg, host, &frame);
}
