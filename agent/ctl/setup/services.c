#include "agent/ctl/setup/services.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/run.h"
#include "agent/setup/rule_order.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define AGENT "skein-agent.service"
#define LOCKS "virtlockd.socket"

/* The agent queries each of these daemons that is installed. It uses virtproxyd's admin socket to
 * load renewed certificates, also while virtproxyd has exited because it was idle. */
static const char *const modular_sockets[] = {"virtqemud.socket",     "virtstoraged.socket",
                                              "virtnetworkd.socket",  "virtsecretd.socket",
                                              "virtnwfilterd.socket", "virtinterfaced.socket",
                                              "virtproxyd.socket",    "virtproxyd-admin.socket"};

static const struct rule_order_shell firewall_shell = {run_program, usleep};

static void restore_rule_order(const json_t *rules)
{
    struct err err = {0};
    if (rule_order_restore(&firewall_shell, rules, &err) < 0)
        fprintf(stderr, "warning: %s\n", err.msg);
}

/* systemctl VERB UNIT [UNIT] */
static int systemctl(const char *verb, const char *unit, const char *other, struct err *err)
{
    return run_program((const char *const[]){"systemctl", "--quiet", verb, unit, other, NULL}, NULL,
                       NULL, err);
}

static bool is_active(const char *unit)
{
    return run_succeeds((const char *const[]){"systemctl", "--quiet", "is-active", unit, NULL});
}

/* Compares the beginning of what `systemctl is-enabled` prints, so "masked" includes
 * "masked-runtime". A unit that is not installed has neither of the states used here. */
static bool has_state(const char *unit, const char *wanted)
{
    const char *const argv[] = {"systemctl", "is-enabled", unit, NULL};
    _cleanup_(freep) char *state = run_read_output(argv);
    return state != NULL && strncmp(state, wanted, strlen(wanted)) == 0;
}

static bool can_start(const char *unit)
{
    return has_state(unit, "enabled") || has_state(unit, "disabled");
}

/* A package installation enables the modular daemons, but starts none of them before a reboot. */
static bool is_modular(bool systemd)
{
    return file_exists("/run/libvirt/virtqemud-sock") ||
           (systemd &&
            (has_state("virtqemud.socket", "enabled") ||
             has_state("virtqemud.service", "enabled")) &&
            !is_active("libvirtd.socket") && !is_active("libvirtd.service"));
}

enum libvirt_kind services_kind(void)
{
    bool systemd = file_exists("/run/systemd/system");
    return libvirt_kind(is_modular(systemd), systemd,
                        systemd && has_state("libvirtd.socket", "masked"));
}

int services_check(const struct services *s, struct err *err)
{
    if (s->witness || s->kind != LIBVIRT_MODULAR || can_start(libvirt_daemons(s->kind)->socket))
        return 0;
    return err_set(
        err, ERR_UNSUPPORTED,
        "virtproxyd-tls.socket is missing or masked, so other hosts cannot reach libvirt "
        "on this host; install the package libvirt-daemon-proxy, or unmask the unit");
}

const char *services_manager(void)
{
    static const char *const units[] = {"nova-compute",
                                        "openstack-nova-compute",
                                        "kolla-nova_compute-container",
                                        "kolla-nova_libvirt-container",
                                        "edpm_nova_compute",
                                        "vdsmd",
                                        "cloudstack-agent"};
    for (size_t i = 0; i < ARRAY_SIZE(units); i++)
        if (is_active(units[i]))
            return units[i];
    return NULL;
}

void services_look(struct services *s)
{
    const char *socket = libvirt_daemons(s->kind)->socket;
    s->listen = !s->witness && socket != NULL && !is_active(socket);
    s->serve = s->serve && !s->witness;
    s->qemu = s->qemu && !s->witness;
    s->agent = s->agent || !is_active(AGENT);
    for (size_t i = 0; !s->witness && s->kind == LIBVIRT_MODULAR && i < ARRAY_SIZE(modular_sockets);
         i++) {
        const char *unit = modular_sockets[i];
        if (has_state(unit, "disabled") || (has_state(unit, "enabled") && !is_active(unit)))
            s->sockets |= 1u << i;
    }
}

bool services_needed(const struct services *s)
{
    return s->listen || s->serve || s->qemu || s->agent || s->sockets != 0;
}

void services_show(const struct services *s)
{
    const struct libvirt_daemons *d = libvirt_daemons(s->kind);
    for (size_t i = 0; i < ARRAY_SIZE(modular_sockets); i++)
        if ((s->sockets & 1u << i) != 0)
            printf("%s: start now and enable at boot\n", modular_sockets[i]);
    if (s->listen)
        printf("%s: start now and enable at boot\n", d->socket);
    if (s->listen || s->serve)
        printf("%s: restart; VMs keep running\n", d->tls);
    if (s->qemu && (strcmp(d->qemu, d->tls) != 0 || !(s->listen || s->serve)))
        printf("%s: restart; VMs keep running\n", d->qemu);
    if (s->agent)
        printf("skein-agent: start now and enable at boot\n");
}

/* systemd opens no socket of a service that runs, and whoever asks libvirt in between would start
 * it: its first socket goes, too, and takes the others along. */
static int open_socket(const struct libvirt_daemons *d, struct err *err)
{
    _cleanup_(freep) char *service = xasprintf("%s.service", d->tls);
    _cleanup_(freep) char *first = xasprintf("%s.socket", d->tls);
    int rc;
    if ((rc = systemctl("enable", d->socket, NULL, err)) < 0 ||
        (rc = systemctl("stop", service, first, err)) < 0)
        return rc;
    return systemctl("start", d->socket, service, err);
}

/* Starting a daemon also starts its other sockets, so all states are recorded first. Recent units
 * name each other in Also=, so `enable` and `disable` would change more than one unit. */
static int start_modular_sockets(const struct services *s, struct undo *undo, struct err *err)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(modular_sockets); i++)
        if ((s->sockets & 1u << i) != 0)
            rc = undo_unit(undo, modular_sockets[i], err);
    for (size_t i = 0; rc == 0 && i < ARRAY_SIZE(modular_sockets); i++)
        if ((s->sockets & 1u << i) != 0 &&
            (rc = systemctl("add-wants", "sockets.target", modular_sockets[i], err)) == 0)
            rc = systemctl("start", modular_sockets[i], NULL, err);
    return rc;
}

int services_start(const struct services *s, struct undo *undo, struct err *err)
{
    const struct libvirt_daemons *d = libvirt_daemons(s->kind);
    int rc = undo_unit(undo, AGENT, err);
    if (rc < 0 ||
        (!s->witness && ((d->socket != NULL && (rc = undo_unit(undo, d->socket, err)) < 0) ||
                         (rc = undo_unit(undo, LOCKS, err)) < 0 ||
                         (!is_active(LOCKS) && ((rc = systemctl("enable", LOCKS, NULL, err)) < 0 ||
                                                (rc = systemctl("start", LOCKS, NULL, err)) < 0)))))
        return rc;
    if ((rc = start_modular_sockets(s, undo, err)) < 0)
        return rc;
    _cleanup_json_ json_t *rules = rule_order_read(&firewall_shell);
    if (s->listen)
        rc = open_socket(d, err);
    else if (s->serve)
        rc = systemctl("restart", d->tls, NULL, err);
    if (rc == 0 && s->qemu && (strcmp(d->qemu, d->tls) != 0 || !(s->listen || s->serve)))
        rc = systemctl("restart", d->qemu, NULL, err);
    if (s->listen || s->serve || s->qemu)
        restore_rule_order(rules);
    if (rc == 0 && s->agent)
        rc = systemctl("enable", AGENT, NULL, err);
    return rc == 0 && s->agent ? systemctl("restart", AGENT, NULL, err) : rc;
}

/* Returns true if the systemd unit exists. A package purge removes the units before the undo. */
bool services_has_unit(const char *unit)
{
    return run_succeeds((const char *const[]){"systemctl", "cat", unit, NULL});
}

int services_stop(const struct undo *undo, struct err *err)
{
    const json_t *agent = json_object_get(json_object_get(undo->doc, "units"), AGENT);
    int rc = agent != NULL && services_has_unit(AGENT) ? systemctl("stop", AGENT, NULL, err) : 0;
    if (rc < 0 || agent == NULL)
        return rc;
    /* What came with the agent; without it its firewall would refuse every migration. */
    run_succeeds((const char *const[]){"systemctl", "stop", "skein-shutdown.service", NULL});
    run_succeeds((const char *const[]){"nft", "delete", "table", "inet", "skein", NULL});
    return 0;
}

static int disable(const char *unit, struct err *err)
{
    if (!texts_contain_n(modular_sockets, ARRAY_SIZE(modular_sockets), unit))
        return systemctl("disable", unit, NULL, err);
    _cleanup_(freep) char *link = xasprintf("/etc/systemd/system/sockets.target.wants/%s", unit);
    remove(link);
    return systemctl("daemon-reload", NULL, NULL, err);
}

/* Stopping the socket of such a daemon would stop the daemon, which running guests may need. */
static bool serves_guests(const char *unit, bool modular)
{
    return modular && strncmp(unit, "virt", 4) == 0 && strncmp(unit, "virtproxyd", 10) != 0;
}

int services_restore(const struct undo *undo, struct err *err)
{
    enum libvirt_kind kind = services_kind();
    const struct libvirt_daemons *d = libvirt_daemons(kind);
    bool modular = kind == LIBVIRT_MODULAR;
    _cleanup_json_ json_t *rules = rule_order_read(&firewall_shell);
    int rc = 0;
    JSON_EACH_MEMBER (unit, state, json_object_get(undo->doc, "units")) {
        bool enabled =
            run_succeeds((const char *const[]){"systemctl", "--quiet", "is-enabled", unit, NULL});
        if (rc == 0 && enabled && !json_path_is_true(state, "enabled"))
            rc = disable(unit, err);
        if (rc == 0 && is_active(unit) && !json_path_is_true(state, "runs") &&
            !serves_guests(unit, modular))
            rc = systemctl("stop", unit, NULL, err);
        if (rc == 0 && strcmp(unit, AGENT) == 0 && json_path_is_true(state, "runs") &&
            services_has_unit(unit))
            rc = systemctl("start", unit, NULL, err);
    }
    const json_t *units = json_object_get(undo->doc, "units");
    if (json_object_size(units) == 1 && json_object_get(units, AGENT) != NULL) /* a witness */
        return rc;
    if (rc == 0)
        rc = systemctl(modular ? "try-restart" : "restart", d->tls, NULL, err);
    if (rc == 0 && strcmp(d->qemu, d->tls) != 0)
        rc = systemctl("restart", d->qemu, NULL, err);
    restore_rule_order(rules);
    return rc;
}
