#include "agent/ctl/setup/open_ports.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "agent/ctl/common/run.h"
#include "agent/ctl/setup/witness.h"
#include "agent/setup/firewalld.h"
#include "agent/setup/settings.h"
#include "agent/setup/virconf.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/interfaces.h"
#include "tls/pki/file.h"

#define CONF_MAX (10u << 20)

static int run(const char *const argv[], char **ret, struct err *err)
{
    return run_program(argv, NULL, ret, err);
}

static json_t *migration_ports(void)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(virconf_done) struct virconf conf = {0};
    struct err err;
    if (file_read("/etc/libvirt/qemu.conf", CONF_MAX, &text, NULL, &err) == 0)
        virconf_parse(text, &conf, &err);
    const struct virconf_entry *first = virconf_find(&conf, "migration_port_min");
    const struct virconf_entry *last = virconf_find(&conf, "migration_port_max");
    return json_sprintf("%s-%s", first != NULL ? first->text : "49152",
                        last != NULL ? last->text : "49215");
}

/* The ports to which the other hosts connect. */
static json_t *cluster_ports(const json_t *order)
{
    json_t *ports = json_pack("[s]", SETTINGS_MESH_PORT);
    if (json_path_is_true(order, "issues"))
        json_array_append_new(ports, json_string(SETTINGS_ISSUER_PORT));
    if (!witness_is_ordered(order)) {
        json_array_append_new(ports, json_string(LIBVIRT_TLS_PORT));
        json_array_append_new(ports, migration_ports());
    }
    return ports;
}

static json_t *peers_of(const json_t *order)
{
    json_t *peers = json_array();
    JSON_EACH_MEMBER (name, address, json_object_get(order, "hosts"))
        if (!json_equal(address, json_object_get(order, "address")))
            json_array_append(peers, address);
    return peers;
}

static int add_changes(const char *zone, const json_t *peers, const json_t *wanted, json_t *changes,
                       struct err *err)
{
    for (int permanent = 0; permanent <= 1; permanent++) {
        _cleanup_json_ json_t *closed = NULL;
        if (firewalld_closed(run, zone, permanent, peers, wanted, &closed, err) < 0)
            return -(int)err->code;
        if (json_array_size(closed) > 0)
            json_array_append_new(changes, json_pack("{s:s, s:b, s:O}", "zone", zone, "permanent",
                                                     permanent, "ports", closed));
    }
    return 0;
}

int open_ports_find(const json_t *order, json_t *changes, struct err *err)
{
    if (!file_exists(FIREWALLD_RUNNING))
        return 0;
    _cleanup_json_ json_t *interfaces = interfaces_by_address();
    const char *interface = json_string_by_key(interfaces, text_of(order, "address"));
    _cleanup_json_ json_t *peers = peers_of(order), *for_hosts = json_object();
    _cleanup_json_ json_t *for_users = json_object(), *all = json_object();
    if (firewalld_zones_for(run, interface, peers, for_hosts, err) < 0 ||
        firewalld_zones_for(run, interface, NULL, for_users, err) < 0)
        return -(int)err->code;
    json_object_update(all, for_hosts);
    json_object_update(all, for_users);
    JSON_EACH_MEMBER (zone, unused, all) {
        _cleanup_json_ json_t *wanted =
            json_object_get(for_hosts, zone) != NULL ? cluster_ports(order) : json_array();
        json_array_append_new(wanted, json_string(SETTINGS_API_PORT));
        if (add_changes(zone, peers, wanted, changes, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

void open_ports_show(const json_t *changes, const char *verb)
{
    JSON_EACH (change, changes) {
        const json_t *ports = json_object_get(change, "ports");
        printf("firewalld zone %s (%s): %s TCP ports", text_at(change, "zone"),
               json_path_is_true(change, "permanent") ? "permanent" : "runtime", verb);
        JSON_EACH_AT (k, port, ports)
            printf("%s %s", k > 0 ? "," : "", json_string_value(port));
        putchar('\n');
    }
}

/* option: "--add-port" or "--remove-port". */
static int change_ports(const json_t *change, const char *option, struct err *err)
{
    const json_t *ports = json_object_get(change, "ports");
    bool running = file_exists(FIREWALLD_RUNNING);
    if (!running && !json_path_is_true(change, "permanent"))
        return 0;
    _cleanup_json_ json_t *words =
        json_pack("[s, s, O]", running ? "firewall-cmd" : "firewall-offline-cmd", "--zone",
                  json_object_get(change, "zone"));
    if (running && json_path_is_true(change, "permanent"))
        json_array_append_new(words, json_string("--permanent"));
    JSON_EACH (port, ports)
        json_array_append_new(words, json_sprintf("%s=%s/tcp", option, json_string_value(port)));
    _cleanup_(freep) const char **argv = xcalloc(json_array_size(words) + 1, sizeof *argv);
    JSON_EACH_AT (i, word, words)
        argv[i] = json_string_value(word);
    return run_program(argv, NULL, NULL, err);
}

int open_ports_apply(const json_t *changes, struct undo *undo, struct err *err)
{
    JSON_EACH (change, changes)
        if (undo_ports(undo, change, err) < 0 || change_ports(change, "--add-port", err) < 0)
            return err_wrap(err, "cannot open the cluster's ports in firewalld");
    return 0;
}

void open_ports_revert(const struct undo *undo)
{
    const json_t *changes = json_object_get(undo->doc, "ports");
    JSON_EACH (change, changes) {
        struct err err = {0};
        if (change_ports(change, "--remove-port", &err) < 0)
            printf("warning: cannot close the cluster's ports in firewalld: %s\n", err.msg);
    }
}
