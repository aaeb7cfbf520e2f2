/* node_copies.c - the leader tells each host which kept copies to delete, and the host passes that
 * on with its next observation (storage/unwanted_copies.h). */
#include "agent/core/node_priv.h"
#include "agent/core/storage/unwanted_copies.h"
#include "proto/codec.h"

#define JUDGE_EVERY_MS 5000

void node_take_unwanted_copies(struct node *node, const Skein__UnwantedCopies *unwanted)
{
    skein__unwanted_copies__free_unpacked(node->unwanted_copies, NULL);
    node->unwanted_copies = CODEC_COPY(unwanted);
}

void node_judge_kept_copies(struct node *node, struct step *s)
{
    if (strcmp(node->leader, s->conf->host) != 0 || s->now.mono < node->judge_copies_mono)
        return;
    node->judge_copies_mono = s->now.mono + JUDGE_EVERY_MS;
    const struct copy_judge judge = {node->view, state_ha(node->state), state_admin(node->state),
                                     s->conf->settings, s->now.wall};
    FOR_EACH_VIEW_HOST (host, node->view) {
        Skein__Frame frame = SKEIN__FRAME__INIT;
        frame.kind_case = SKEIN__FRAME__KIND_UNWANTED_COPIES;
        frame.unwanted_copies = unwanted_copies_find(&judge, host);
        if (frame.unwanted_copies == NULL)
            continue;
        if (strcmp(host->name, s->conf->host) == 0)
            node_take_unwanted_copies(node, frame.unwanted_copies);
        else if (view_linked(host))
            effect_send(s, host->name, &frame);
        skein__unwanted_copies__free_unpacked(frame.unwanted_copies, NULL);
    }
}
