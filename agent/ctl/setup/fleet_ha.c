/* fleet_ha.c - offers high availability to a new cluster.
 * It cannot be enabled after a host has failed, so the setup is the time to ask. Without a fence
 * device, the VMs of a dead host restart only after an operator's confirmation. */
#include <stdio.h>

#include "agent/ctl/setup/fleet_priv.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define COMMAND "skein ha enable"
#define VOTERS_NEEDED 3

static void print_vms(const char *title, const json_t *names)
{
    _cleanup_(freep) char *text = text_join_names(names, NULL, TEXT_NAMES_SHOWN);
    if (json_array_size(names) > 0)
        printf("  %s: %s\n", title, text);
}

static void print_offer(const json_t *ha)
{
    _cleanup_json_ json_t *able = json_array(), *unable = json_object();
    JSON_EACH (vm, json_at(ha, "vms")) {
        const char *reason = text_of(vm, "obstacle.reason");
        if (json_path_equals(vm, "obstacle.code", "HA_DISABLED"))
            json_array_append(able, json_at(vm, "name"));
        else
            json_array_append(json_put_array(unable, reason), json_at(vm, "name"));
    }
    puts("With high availability, the VMs of a dead host restart on other hosts after you have\n"
         "confirmed that the host is off. A VM that crashes, or whose host reboots, restarts by\n"
         "itself. A protected VM cannot be started while the voters have no quorum.");
    print_vms("protected", able);
    JSON_EACH_MEMBER (reason, names, unable) {
        _cleanup_(freep) char *title = xasprintf("not protected, because %s", reason);
        print_vms(title, names);
    }
    puts("Installing its libvirt hook may reload libvirtd, and so libvirt's firewall rules.");
}

/* --yes alone does not count: the VMs of an existing script must not begin to need a quorum. */
static bool is_offered(const struct fleet *f)
{
    return f->options->enables_ha || f->options->consent == HOST_ASK;
}

int fleet_offer_ha(const struct ssh *ssh, const struct fleet *f, struct err *err)
{
    const struct fleet_options *o = f->options;
    struct err declined;
    if (o->declines_ha || (!f->is_new && !o->enables_ha))
        return 0;
    _cleanup_json_ json_t *ha =
        fleet_query_first_host(ssh, f, "skein ha status -o json " HOST_SOCKET);
    text_tidy_json(&ha);
    if (json_path_is_true(ha, "enabled")) /* its options stay */
        return 0;
    if (!o->enables_ha && json_integer_at_path(ha, "voters") < VOTERS_NEEDED)
        return 0;

    bool agrees = false;
    if (is_offered(f)) {
        print_offer(ha);
        agrees = o->enables_ha || host_agree(HOST_ASK, "Enable high availability?", &declined) == 0;
    }
    if (!agrees) {
        puts("To be able to restart the VMs of a dead host elsewhere, run: " COMMAND "\n");
        return 0;
    }
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:b, s:[], s:[], s:b}", "type", "ha-enable", "until_revoked", true, "tags",
                  "fencers", "power_on", false);
    if (fleet_submit_signed(ssh, f, "skein setup --signed-ha " HOST_SOCKET, command, err) < 0)
        return err_wrap(err,
                        "the hosts are set up, but high availability is not (try: " COMMAND ")");
    puts("applied: " COMMAND "\n");
    return 1;
}
