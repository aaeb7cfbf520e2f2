#include "planner/core/model/inventory.h"

#include <string.h>

#include "proto/base/util.h"

static const struct {
    const char *name;
    enum inventory_handling handling[INVENTORY_MODE_COUNT];
    enum fit_code code;
    bool acceptable;
} items[] = {

#define X(id, name, text, live, copy, offline, pool, code, acceptable, source, destination)        \
    {name,                                                                                         \
     {HANDLING_##live, HANDLING_##copy, HANDLING_##offline, HANDLING_##pool},                      \
     FIT_##code,                                                                                   \
     acceptable},
    INVENTORY(X)
#undef X
};

#define X(id, name, text, live, copy, offline, pool, code, acceptable, source, destination)        \
    _Static_assert(!(acceptable) || ITEM_##id < INVENTORY_SET_BITS, name " needs a bit");
INVENTORY(X)
#undef X

const char *inventory_name(enum inventory_item item)
{
    REQUIRE(item < ITEM_COUNT);
    return items[item].name;
}

enum inventory_handling inventory_handling(enum inventory_item item, enum inventory_mode mode)
{
    REQUIRE(item < ITEM_COUNT && mode < INVENTORY_MODE_COUNT);
    return items[item].handling[mode];
}

int inventory_accept(const char *name, inventory_set *accepted, struct err *err)
{
    for (enum inventory_item i = 0; i < ITEM_COUNT; i++)
        if (items[i].acceptable && strcmp(items[i].name, name) == 0) {
            *accepted |= inventory_bit(i);
            return 0;
        }
    _cleanup_(buf_done) struct buf valid = {0};
    for (enum inventory_item i = 0; i < ITEM_COUNT; i++)
        if (items[i].acceptable)
            buf_addf(&valid, "%s%s", valid.len > 0 ? ", " : "", items[i].name);
    return err_set(err, ERR_INVALID, "the loss of \"%.64s\" cannot be accepted; valid items: %s",
                   name, valid.data);
}

bool inventory_lifts(inventory_set accepted, enum fit_code code)
{
    if (code == FIT_SECRET) /* only a private secret can be accepted, not a missing or wrong one */
        return false;
    if (code == FIT_NO_UPLINK)
        return inventory_has(accepted, ITEM_NETWORKS);
    for (enum inventory_item i = 0; i < ITEM_COUNT && code != FIT_OK; i++)
        if (inventory_has(accepted, i) && items[i].code == code)
            return true;
    return false;
}
