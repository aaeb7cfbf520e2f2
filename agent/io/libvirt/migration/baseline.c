/* baseline.c - what a VM is like on this host, to be compared after a move. */
#include <stdio.h>

#include "agent/core/base/hv_needs.h"
#include "agent/core/base/lost_image.h"
#include "agent/io/definition/xml.h"
#include "agent/io/host/network/reach.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/migration/site_move.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/vm/media.h"
#include "proto/base/sorted.h"

/* ms for its guest to accept a connection: a second try of TCP's is within it, and the other host
 * waits for our answer for twice as long */
#define ANSWER_PATIENCE 1500

static void add_address(struct baseline *b, const virDomainInterface *card)
{
    _cleanup_(buf_done) struct buf list = {0};
    const char *texts[16];
    size_t n = 0;
    for (unsigned i = 0; i < card->naddrs && n < ARRAY_SIZE(texts); i++)
        texts[n++] = card->addrs[i].addr;
    qsort(texts, n, sizeof *texts, compare_texts);
    for (size_t i = 0; i < n; i++)
        buf_addf(&list, "%s%s", i > 0 ? " " : "", texts[i]);
    _cleanup_(freep) char *subject =
        xasprintf("addresses of %s", card->hwaddr != NULL ? card->hwaddr : "?");
    if (n > 0)
        baseline_add(b, "run", subject, list.data);
}

/* Those that this host has in its ARP table: the guest itself is not asked, it may not answer. */
static void add_addresses(virDomainPtr dom, struct baseline *b)
{
    virDomainInterfacePtr *cards = NULL;
    int n = virDomainInterfaceAddresses(dom, &cards, VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_ARP, 0);
    for (int i = 0; i < n; i++) {
        add_address(b, cards[i]);
        virDomainInterfaceFree(cards[i]);
    }
    free(cards);
}

/* What is counted of it: what stops being counted by a move is told. */
static void add_statistics(virDomainPtr dom, struct baseline *b)
{
    virDomainInfo info;
    virDomainMemoryStatStruct memory[VIR_DOMAIN_MEMORY_STAT_NR];
    char count[16];
    if (virDomainGetInfo(dom, &info) == 0) {
        snprintf(count, sizeof count, "%u", info.nrVirtCpu);
        baseline_add(b, "set", "processors in use", count);
        baseline_add(b, "set", "statistics of processors", info.cpuTime > 0 ? "counted" : "none");
    }
    int n = virDomainMemoryStats(dom, memory, ARRAY_SIZE(memory), 0);
    baseline_add(b, "set", "statistics of memory", n > 0 ? "counted" : "none");
}

/* Where its metadata and the plan say that the guest answers: what was heard before a move and is
 * not after it is told. */
static void add_answers(const char *text, const char *planned, struct baseline *b)
{
    enum reach heard[REACH_MAX];
    struct err err;
    struct domain_xml d;
    if (domain_xml_parse(text, &d, &err) < 0)
        return;
    _cleanup_(freep) char *copy = xstrdup(planned);
    char *rest = copy;
    for (char *word; d.n_answers < REACH_MAX && (word = strsep(&rest, " ")) != NULL;)
        if (word[0] != '\0' && !texts_contain_n(d.answers, d.n_answers, word))
            strings_add(&d.answers, &d.n_answers, word);
    reach_ask(d.answers, d.n_answers, ANSWER_PATIENCE, heard);
    for (size_t i = 0; i < d.n_answers; i++) {
        _cleanup_(freep) char *subject = xasprintf(BASELINE_ANSWER "%s", d.answers[i]);
        if (heard[i] == REACH_ACCEPTED)
            baseline_add(b, "set", subject, "heard");
    }
    domain_xml_done(&d);
}

static void add_vanished_media(virDomainPtr dom, const char *text, struct baseline *b)
{
    _cleanup_(state_strings_done) struct state_strings drives = {0};
    media_list_vanished(dom, text, &drives);
    for (size_t i = 0; i < drives.n; i++)
        baseline_add(b, "run", BASELINE_VANISHED_MEDIUM, drives.items[i]);
}

static void add_image_state(virDomainPtr dom, struct baseline *b)
{
    struct err why;
    int rc = open_images_verify(dom, &why);
    if (rc > 0)
        baseline_add(b, "run", LOST_IMAGE_SUBJECT, LOST_IMAGE_VERIFIED);
    else if (rc == -ERR_CONFLICT)
        baseline_add(b, "run", LOST_IMAGE_SUBJECT, LOST_IMAGE_VALUE);
}

int libvirt_baseline(struct hypervisor *hv, const struct hv_move *move, struct baseline *ret,
                     struct err *err)
{
    struct err ours = {0};
    _cleanup_call_ struct libvirt_call call = {0};
    if (err == NULL)
        err = &ours;
    if (libvirt_begin_domain(hv, move->uuid, &call, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(call.dom, 0);
    if (text == NULL)
        return libvirt_error(err, "the VM's definition");
    if (baseline_xml_read(text, ret, err) < 0)
        return -(int)err->code;
    if (virDomainIsActive(call.dom) == 1) {
        add_image_state(call.dom, ret);
        add_vanished_media(call.dom, text, ret);
        add_addresses(call.dom, ret);
        add_statistics(call.dom, ret);
        add_answers(text, move->how.answers, ret);
    }
    site_move_baseline(call.dom, move, ret);
    return 0;
}
