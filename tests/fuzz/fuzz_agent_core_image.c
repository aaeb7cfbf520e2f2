/* An image of the replicated state, as a leader sends it. An accepted image can be written again.
 */
#include "agent/core/state/state.h"
#include "proto/codec.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const struct trust trust = {0};
    const struct node_conf conf = {.cluster = "dc1", .host = "hv1", .trust = &trust};
    Skein__StateImage *image = NULL;
    struct err err = {0};
    if (codec_image(bytes, len, &image, &err) < 0)
        return 0;
    struct state *state = state_new(&conf);
    if (state_restore(state, image, &err) == 0)
        skein__state_image__free_unpacked(state_image(state), NULL);
    state_free(state);
    skein__state_image__free_unpacked(image, NULL);
    return 0;
}
