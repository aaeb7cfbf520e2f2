#include "agent/core/fleet/detail_parts.h"

#include "agent/core/base/parts.h"

struct arriving_detail {
    char *host;
    struct parts parts;
};

static void send_frame(struct step *s, const char *to, Skein__HostDetail *detail)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_DETAIL;
    frame.detail = detail;
    effect_send(s, to, &frame);
}

/* Returns false if the report is too large. */
static bool send_in_parts(struct step *s, const char *to, const Skein__HostDetail *detail)
{
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&detail->base, &len);
    _cleanup_(buf_done) struct buf packed = {0};
    size_t count = len <= DETAIL_BYTES_MAX ? parts_compress(bytes, len, &packed) : 0;
    for (size_t i = 0; i < count; i++) {
        Skein__DetailPart part = SKEIN__DETAIL_PART__INIT;
        Skein__HostDetail wrapper = SKEIN__HOST_DETAIL__INIT;
        CODEC_SET(&part, sequence, detail->summary->sequence);
        CODEC_SET(&part, index, (uint32_t)i);
        CODEC_SET(&part, count, (uint32_t)count);
        CODEC_SET(&part, data, parts_get(&packed, i));
        wrapper.part = &part;
        send_frame(s, to, &wrapper);
    }
    return count > 0;
}

void detail_parts_send(struct detail_parts *d, struct step *s, const char *to,
                       Skein__HostDetail *detail)
{
    size_t len = skein__host_detail__get_packed_size(detail);
    bool sent = true;
    if (len <= PART_MAX)
        send_frame(s, to, detail);
    else
        sent = send_in_parts(s, to, detail);
    if (!sent && !d->was_too_large)
        effect_notice(s,
                      "the report of this host's %zu VMs (%zu MiB) is too large to send to the "
                      "leader; undefine unused VMs",
                      detail->n_vms, len >> 20);
    d->was_too_large = !sent;
}

static void remove_arriving(struct detail_parts *d, struct arriving_detail *a)
{
    free(a->host);
    parts_done(&a->parts);
    *a = d->arriving[--d->n];
}

Skein__HostDetail *detail_parts_receive(struct detail_parts *d, const char *from,
                                        const Skein__DetailPart *part)
{
    _cleanup_(buf_done) struct buf bytes = {0};
    const struct message_part next = {part->sequence, part->index, part->count, part->data};
    struct arriving_detail *a = FIND_BY_TEXT(d->arriving, d->n, host, from);
    if (a == NULL) {
        ARRAY_PUSH(d->arriving, d->n, (struct arriving_detail){.host = xstrdup(from)});
        a = &d->arriving[d->n - 1];
    }
    if (!parts_assemble(&a->parts, &next, DETAIL_BYTES_MAX, &bytes))
        return NULL;
    remove_arriving(d, a);

    ProtobufCMessage *detail = NULL;
    struct err ignored; /* as for a lost frame, the host's next report replaces this one */
    if (bytes.len > 0)
        codec_unpack(&skein__host_detail__descriptor, "a host's report", (uint8_t *)bytes.data,
                     bytes.len, &detail, &ignored);
    return (Skein__HostDetail *)detail;
}

void detail_parts_done(struct detail_parts *d)
{
    while (d->n > 0)
        remove_arriving(d, &d->arriving[d->n - 1]);
    free(d->arriving);
}
