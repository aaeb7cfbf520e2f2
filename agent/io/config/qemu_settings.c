#include "agent/io/config/qemu_settings.h"

#include <arpa/inet.h>
#include <grp.h>
#include <pthread.h>
#include <pwd.h>
#include <sys/stat.h>

#include "agent/io/config/libvirt_conf.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define LOOKUP_BYTES 16384 /* ample for a system account */

const char *guarantee_word(enum guarantee guarantee)
{
    static const char *const words[] = {
#define X(id, word, item, condition) word,
        GUARANTEES(X)
#undef X
    };
    REQUIRE(guarantee < GUARANTEE_COUNT);
    return words[guarantee];
}

static guarantee_set only_if(bool condition, guarantee_set set)
{
    return condition ? set : 0;
}

/* ---- listen addresses ---- */

static bool is_loopback(const char *address)
{
    struct in_addr four;
    struct in6_addr six;
    if (inet_aton(address, &four) != 0)
        return ntohl(four.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    if (inet_pton(AF_INET6, address, &six) == 1)
        return IN6_IS_ADDR_LOOPBACK(&six);
    return strcasecmp(address, "localhost") == 0;
}

static bool is_wildcard(const char *address)
{
    struct in_addr four;
    struct in6_addr six;
    if (inet_aton(address, &four) != 0)
        return four.s_addr == INADDR_ANY;
    if (inet_pton(AF_INET6, address, &six) == 1)
        return IN6_IS_ADDR_UNSPECIFIED(&six);
    return address[0] == '\0';
}

/* The address has len bytes, and may be in brackets. */
static guarantee_set judge_address(const char *text, size_t len, guarantee_set loopback,
                                   guarantee_set specific)
{
    size_t bracket = len >= 2 && text[0] == '[';
    _cleanup_(freep) char *address = xasprintf("%.*s", (int)(len - 2 * bracket), text + bracket);
    return only_if(is_loopback(address), loopback) | only_if(!is_wildcard(address), specific);
}

/* ---- qemu.conf, with the defaults of virQEMUDriverConfigNew() ---- */

static const char *get_text(const struct virconf *conf, const char *name, const char *fallback)
{
    const struct virconf_entry *entry = virconf_find(conf, name);
    return entry != NULL ? entry->text : fallback;
}

static bool is_on(const struct virconf *conf, const char *name, bool fallback)
{
    const char *text = get_text(conf, name, NULL);
    return text != NULL ? strtol(text, NULL, 10) != 0 : fallback;
}

static bool is_unset_or_lists(const struct virconf *conf, const char *name, const char *item)
{
    const struct virconf_entry *entry = virconf_find(conf, name);
    return entry == NULL || texts_contain_n(entry->items, entry->n_items, item);
}

static bool is_root(const struct virconf *conf, const char *name, bool by_default)
{
    static const char *const spellings[] = {"root", "0", "+0", NULL};
    return texts_contain(spellings, get_text(conf, name, by_default ? "root" : ""));
}

static bool verifies(const struct virconf *conf, const char *name, bool fallback)
{
    return is_on(conf, name, is_on(conf, "default_tls_x509_verify", fallback));
}

static guarantee_set evaluate_address(const struct virconf *conf, const char *name,
                                      guarantee_set loopback, guarantee_set specific)
{
    const char *address = get_text(conf, name, "127.0.0.1");
    return judge_address(address, strlen(address), loopback, specific);
}

static guarantee_set evaluate_consoles(const struct virconf *conf)
{
    guarantee_set set = 0;
    set |= only_if(virconf_find(conf, "vnc_password") != NULL, GIVES(VNC_PASSWORD));
    set |= only_if(is_on(conf, "vnc_sasl", false), GIVES(VNC_SASL));
    if (is_on(conf, "vnc_tls", false))
        set |= GIVES(VNC_TLS) |
               only_if(verifies(conf, "vnc_tls_x509_verify", false), GIVES(VNC_VERIFY));
    set |= only_if(is_on(conf, "vnc_auto_unix_socket", false), GUARANTEES_OF_VNC_ADDRESS);
    set |= evaluate_address(conf, "vnc_listen", GIVES(VNC_LOOPBACK), GIVES(VNC_SPECIFIC));

    set |= only_if(virconf_find(conf, "spice_password") != NULL, GIVES(SPICE_PASSWORD));
    set |= only_if(is_on(conf, "spice_sasl", false), GIVES(SPICE_SASL));
    set |= only_if(is_on(conf, "spice_tls", false), GIVES(SPICE_TLS));
    set |= only_if(is_on(conf, "spice_auto_unix_socket", false), GUARANTEES_OF_SPICE_ADDRESS);
    set |= evaluate_address(conf, "spice_listen", GIVES(SPICE_LOOPBACK), GIVES(SPICE_SPECIFIC));

    set |= only_if(virconf_find(conf, "rdp_password") != NULL, GIVES(RDP_PASSWORD));
    set |= evaluate_address(conf, "rdp_listen", GIVES(RDP_LOOPBACK), GIVES(RDP_SPECIFIC));

    set |= only_if(is_on(conf, "chardev_tls", false), GIVES(CHARDEV_TLS));
    set |= only_if(verifies(conf, "chardev_tls_x509_verify", true), GIVES(CHARDEV_VERIFY));
    return set;
}

/* The list includes the defaults of earlier versions, which old files repeat. */
static bool allows_only_default_devices(const struct virconf *conf)
{
    static const char *const defaults[] = {
        "/dev/null", "/dev/full",        "/dev/zero",  "/dev/random", "/dev/urandom", "/dev/ptmx",
        "/dev/kvm",  "/dev/userfaultfd", "/dev/kqemu", "/dev/rtc",    "/dev/hpet",    NULL};
    const struct virconf_entry *entry = virconf_find(conf, "cgroup_device_acl");
    for (size_t i = 0; entry != NULL && i < entry->n_items; i++)
        if (!texts_contain(defaults, entry->items[i]))
            return false;
    return true;
}

static guarantee_set evaluate_confinement(const struct virconf *conf, bool has_tss)
{
    guarantee_set set = GIVES(USER) | GIVES(GROUP) | GIVES(DRIVER);
    set |= only_if(is_on(conf, "security_default_confined", true), GIVES(CONFINED));
    set |= only_if(is_on(conf, "seccomp_sandbox", true), GIVES(SECCOMP));
    set |= only_if(is_unset_or_lists(conf, "namespaces", "mount"), GIVES(NAMESPACE));
    if (is_unset_or_lists(conf, "cgroup_controllers", "devices"))
        set |= GIVES(CGROUP) | only_if(allows_only_default_devices(conf), GIVES(DEVICE_ACL));
    set |= only_if(strcmp(get_text(conf, "sched_core", "none"), "none") != 0, GIVES(SCHED_CORE));
    set |= only_if(is_on(conf, "mac_filter", false), GIVES(MAC_FILTER));
    if (!is_root(conf, "swtpm_user", !has_tss) && !is_root(conf, "swtpm_group", !has_tss))
        set |= GIVES(SWTPM_USER);
    return set;
}

guarantee_set qemu_settings_evaluate(const struct virconf *conf, bool has_tss)
{
    guarantee_set set = evaluate_consoles(conf) | evaluate_confinement(conf, has_tss);
    set |= is_on(conf, "nbd_tls", false) ? GIVES(NBD_TLS) : GIVES(NBD_PLAIN);
    set |= only_if(!is_on(conf, "dynamic_ownership", true), GIVES(STATIC_OWNERS));
    set |= only_if(!is_on(conf, "remember_owner", true), GIVES(FORGETS_OWNERS));
    return set;
}

static bool is_later(struct timespec a, struct timespec b)
{
    return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

static bool has_tss_account(void)
{
    char buffer[LOOKUP_BYTES];
    struct passwd user, *found_user = NULL;
    struct group group, *found_group = NULL;
    getpwnam_r("tss", &user, buffer, sizeof buffer, &found_user);
    getgrnam_r("tss", &group, buffer, sizeof buffer, &found_group);
    return found_user != NULL && found_group != NULL;
}

guarantee_set qemu_settings_in_force(const char *directory, const char *pid_file)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct timespec loaded_at; /* when the daemon that has `loaded` started */
    static guarantee_set loaded;

    _cleanup_(virconf_done) struct virconf conf = {0};
    _cleanup_(freep) char *path = xasprintf("%s/qemu.conf", directory);
    struct stat file, daemon;
    libvirt_conf_read(directory, "qemu.conf", &conf, NULL);
    bool has_tss = has_tss_account();
    guarantee_set set = qemu_settings_evaluate(&conf, has_tss);
    if (stat(path, &file) < 0 || stat(pid_file, &daemon) < 0)
        return set;
    pthread_mutex_lock(&lock);
    if (!is_later(file.st_mtim, daemon.st_mtim)) {
        loaded = set;
        loaded_at = daemon.st_mtim;
    } else if (memcmp(&loaded_at, &daemon.st_mtim, sizeof loaded_at) == 0) {
        set &= loaded;
    } else { /* this process never saw the version that the daemon has loaded */
        set &= qemu_settings_evaluate(&(struct virconf){0}, has_tss);
    }
    pthread_mutex_unlock(&lock);
    return set;
}

/* ---- a running QEMU, as qemu_command.c in libvirt writes its arguments ---- */

static guarantee_set judge_vnc(const char *value)
{
    guarantee_set set = only_if(list_has_word(value, ',', "password=on"), GIVES(VNC_PASSWORD));
    set |= only_if(list_has_word(value, ',', "sasl=on"), GIVES(VNC_SASL));
    set |= only_if(strstr(value, ",tls-creds=") != NULL, GIVES(VNC_TLS));
    if (starts_with(value, "vnc=unix:"))
        return set | GUARANTEES_OF_VNC_ADDRESS;
    const char *display = memrchr(value, ':', strcspn(value, ","));
    if (display == NULL)
        return set;
    return set | judge_address(value, (size_t)(display - value), GIVES(VNC_LOOPBACK),
                               GIVES(VNC_SPECIFIC));
}

static guarantee_set judge_spice(const char *value)
{
    guarantee_set set =
        only_if(!list_has_word(value, ',', "disable-ticketing=on"), GIVES(SPICE_PASSWORD));
    set |= only_if(list_has_word(value, ',', "sasl=on"), GIVES(SPICE_SASL));
    set |= only_if(strstr(value, "tls-port=") != NULL, GIVES(SPICE_TLS));
    if (list_has_word(value, ',', "unix=on"))
        return set | GUARANTEES_OF_SPICE_ADDRESS;
    const char *address = strstr(value, "addr=");
    if (address == NULL)
        return set;
    address += strlen("addr=");
    return set | judge_address(address, strcspn(address, ","), GIVES(SPICE_LOOPBACK),
                               GIVES(SPICE_SPECIFIC));
}

static guarantee_set judge_option(const char *option, const char *value)
{
    if (strcmp(option, "-vnc") == 0)
        return judge_vnc(value);
    if (strcmp(option, "-spice") == 0)
        return judge_spice(value);
    if (strcmp(option, "-sandbox") == 0)
        return only_if(starts_with(value, "on"), GIVES(SECCOMP));
    if (strcmp(option, "-chardev") == 0)
        return only_if(strstr(value, ",tls-creds=") != NULL, GIVES(CHARDEV_TLS));
    if (strcmp(option, "-object") == 0 && strstr(value, "\"vnc-tls-creds") != NULL)
        return only_if(strstr(value, "\"verify-peer\":true") != NULL, GIVES(VNC_VERIFY));
    return 0;
}

guarantee_set qemu_settings_of_arguments(const char *arguments)
{
    _cleanup_(freep) char *lines = xstrdup(arguments);
    guarantee_set set = 0;
    const char *option = "";
    for (char *rest = lines; rest != NULL;) {
        const char *value = strsep(&rest, "\n");
        set |= judge_option(option, value);
        option = value;
    }
    return set;
}
