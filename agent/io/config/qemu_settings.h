/* qemu_settings.h - the settings of qemu.conf that a VM takes from its host, and must not lose.
 *
 * libvirt builds QEMU's command line on the destination, from that host's settings. A host offers
 * "lacks:WORD" for each guarantee that it does not give, and a VM needs the words of those that it
 * has now (planner/core/constraints/needs.h). No value leaves the host, so no password does.
 *
 * tests/lint/inventory.sh --write generates a table in docs/reference/vm-inventory.md from this
 * one. That page also lists the settings that do not matter. Never rename a word. */
#ifndef SKEIN_AGENT_IO_CONFIG_QEMU_SETTINGS_H
#define SKEIN_AGENT_IO_CONFIG_QEMU_SETTINGS_H

#include <stdint.h>

#include "agent/setup/virconf.h"

/* id, word, inventory item, the condition under which a host gives the guarantee. */
#define GUARANTEES(X)                                                                              \
    X(VNC_PASSWORD, "vnc_password", CONSOLE, "A password is set. Passwords are not compared.")     \
    X(VNC_SASL, "vnc_sasl", CONSOLE, "It is on.")                                                  \
    X(VNC_TLS, "vnc_tls", CONSOLE, "It is on.")                                                    \
    X(VNC_VERIFY, "vnc_tls_x509_verify", CONSOLE,                                                  \
      "It is on, or inherited from default_tls_x509_verify, and vnc_tls is on.")                   \
    X(VNC_SOCKET, "vnc_auto_unix_socket", CONSOLE, "It is on.")                                    \
    X(VNC_LOOPBACK, "vnc_listen=loopback", CONSOLE,                                                \
      "The address is a loopback address, as by default.")                                         \
    X(VNC_SPECIFIC, "vnc_listen=specific", CONSOLE,                                                \
      "The address is not a wildcard, such as 0.0.0.0.")                                           \
    X(SPICE_PASSWORD, "spice_password", CONSOLE, "A password is set.")                             \
    X(SPICE_SASL, "spice_sasl", CONSOLE, "It is on.")                                              \
    X(SPICE_TLS, "spice_tls", CONSOLE, "It is on.")                                                \
    X(SPICE_SOCKET, "spice_auto_unix_socket", CONSOLE, "It is on.")                                \
    X(SPICE_LOOPBACK, "spice_listen=loopback", CONSOLE, "The address is a loopback address.")      \
    X(SPICE_SPECIFIC, "spice_listen=specific", CONSOLE, "The address is not a wildcard.")          \
    X(RDP_PASSWORD, "rdp_password", CONSOLE, "A password is set.")                                 \
    X(RDP_LOOPBACK, "rdp_listen=loopback", CONSOLE, "The address is a loopback address.")          \
    X(RDP_SPECIFIC, "rdp_listen=specific", CONSOLE, "The address is not a wildcard.")              \
    X(CHARDEV_TLS, "chardev_tls", CONSOLE,                                                         \
      "It is on. It protects serial ports and channels that use TCP.")                             \
    X(CHARDEV_VERIFY, "chardev_tls_x509_verify", CONSOLE,                                          \
      "Neither it nor default_tls_x509_verify turns the verification off.")                        \
    X(USER, "user=unprivileged", CONFINEMENT, "QEMU's user is not root.")                          \
    X(GROUP, "group=unprivileged", CONFINEMENT, "QEMU's group is not root.")                       \
    X(DRIVER, "security_driver", CONFINEMENT, "libvirt uses AppArmor or SELinux.")                 \
    X(CONFINED, "security_default_confined", CONFINEMENT,                                          \
      "It is not off, and there is such a driver.")                                                \
    X(SECCOMP, "seccomp_sandbox", CONFINEMENT, "It is not off.")                                   \
    X(NAMESPACE, "namespaces=mount", CONFINEMENT, "It is not set, or lists mount.")                \
    X(CGROUP, "cgroup_controllers=devices", CONFINEMENT, "It is not set, or lists devices.")       \
    X(DEVICE_ACL, "cgroup_device_acl=default", CONFINEMENT,                                        \
      "It lists no device beyond libvirt's defaults.")                                             \
    X(SCHED_CORE, "sched_core", CONFINEMENT, "It is set, and not to none.")                        \
    X(MAC_FILTER, "mac_filter", CONFINEMENT, "It is on.")                                          \
    X(SWTPM_USER, "swtpm_user=unprivileged", CONFINEMENT,                                          \
      "Neither swtpm_user nor swtpm_group is root, as they are by default without an account "     \
      "tss.")                                                                                      \
    X(NBD_TLS, "nbd_tls=1", HOST_SETTINGS, "It is on.")                                            \
    X(NBD_PLAIN, "nbd_tls=0", HOST_SETTINGS, "It is off.")                                         \
    X(STATIC_OWNERS, "dynamic_ownership=0", FILE_ATTRIBUTES,                                       \
      "It is off. A difference only causes a warning in the plan.")                                \
    X(FORGETS_OWNERS, "remember_owner=0", FILE_ATTRIBUTES,                                         \
      "It is off. It only decides which warning a plan has.")

enum guarantee {

#define X(id, word, item, condition) GUARANTEE_##id,
    GUARANTEES(X)
#undef X
        GUARANTEE_COUNT
};

typedef uint64_t guarantee_set;
#define GIVES(id) (UINT64_C(1) << GUARANTEE_##id)

#define GUARANTEES_OF_VNC_ADDRESS (GIVES(VNC_SOCKET) | GIVES(VNC_LOOPBACK) | GIVES(VNC_SPECIFIC))
#define GUARANTEES_OF_SPICE_ADDRESS                                                                \
    (GIVES(SPICE_SOCKET) | GIVES(SPICE_LOOPBACK) | GIVES(SPICE_SPECIFIC))

const char *guarantee_word(enum guarantee guarantee);

/* What a qemu.conf guarantees. USER, GROUP and DRIVER have defaults that depend on the build, so
 * the result includes them, and the caller removes them as libvirt reports. By default,
 * libvirt runs swtpm as the account tss, or as root unless the host `has_tss`. */
guarantee_set qemu_settings_evaluate(const struct virconf *conf, bool has_tss);

/* What a running QEMU has, by its arguments, of which each is on a line of its own. */
guarantee_set qemu_settings_of_arguments(const char *arguments);

/* What the running daemon guarantees. pid_file is written when the daemon loads the file. If the
 * file is newer, only what both versions guarantee counts. Thread-safe. */
guarantee_set qemu_settings_in_force(const char *directory, const char *pid_file);

#endif
