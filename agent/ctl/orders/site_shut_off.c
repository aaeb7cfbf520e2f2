/* site_shut_off.c - skein drain --site --include-shut-off: offline migrations to the new site. */
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/orders/site_drain.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

int site_move_shut_off(const struct cli *cli, const struct signer *signer,
                       const struct sign_args *sign, const struct wait_args *wait, json_t *list,
                       FILE *to, struct err *err)
{
    _cleanup_json_ json_t *moving = json_array();
    _cleanup_(freep) const char **names = xcalloc(json_array_size(list) + 1, sizeof(char *));
    struct drain_hosts sources = {.names = names};
    JSON_EACH (vm, list) {
        if (text_at(vm, "to") == NULL)
            continue;
        json_array_append(moving, vm);
        names[sources.n++] = text_at(vm, "host");
    }
    if (sources.n == 0)
        return 0;
    struct self_approval approval = self_approval_open(cli, signer, sign, wait);
    shut_off_request(&approval, &sources, moving, to);
    return wait->given ? shut_off_wait(cli, moving, wait_limit_ms(wait), to, err) : 0;
}
