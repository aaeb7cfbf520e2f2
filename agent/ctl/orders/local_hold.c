#include "agent/ctl/orders/local_hold.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/ctl/common/run.h"
#include "proto/base/process.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/local_hold.h"

#define REASON_MAX 200
#define ARGUMENTS_MAX 16
#define NO_SUCH_PROGRAM 127 /* exit status if the program is missing */

/* Runs virsh with the NULL-terminated arguments. ret_out receives the output, and may be NULL. */
static int virsh(const char *const arguments[], char **ret_out, struct err *err)
{
    const char *uri = getenv("LIBVIRT_DEFAULT_URI");
    const char *argv[ARGUMENTS_MAX] = {"virsh", "-q", "-c", uri != NULL ? uri : "qemu:///system"};
    _cleanup_(freep) char *errors = NULL;
    struct run run;
    for (size_t i = 0; arguments[i] != NULL; i++)
        argv[4 + i] = arguments[i];
    if (run_start(argv, NULL, 0, &run, err) < 0)
        return -(int)err->code;
    int status = run_end(&run, ret_out, &errors);
    if (status == NO_SUCH_PROGRAM)
        return err_set(err, ERR_UNSUPPORTED,
                       "a local hold needs virsh; install libvirt-clients (RHEL: libvirt-client)");
    if (status != 0)
        return err_set(err, ERR_HYPERVISOR, "virsh %s: %s", arguments[0],
                       process_last_line(errors));
    return 0;
}

static int read_definition(const char *vm, char **ret, struct err *err)
{
    if (virsh((const char *const[]){"dumpxml", "--domain", vm, NULL}, ret, err) == 0)
        return 0;
    if (err->code == ERR_UNSUPPORTED)
        return -(int)err->code;
    return err_wrap(err, "cannot find VM %s on this host (skein vm list shows its host)", vm);
}

/* Returns true if the domain XML has an id attribute, which only a running domain has. */
static bool is_running(const char *definition)
{
    const char *id = strstr(definition, " id='");
    return id != NULL && id < strchrnul(definition, '\n');
}

/* Sets a metadata element, or removes it if element is NULL. scope is "--live" or "--config". */
static int write_metadata(const char *vm, const char *uri, const char *scope, const char *element,
                          struct err *err)
{
    const char *const set[] = {"metadata", "--domain", vm,      "--uri", uri, scope,
                               "--key",    "skein",    "--set", element, NULL};
    const char *const remove[] = {"metadata", "--domain", vm,         "--uri",
                                  uri,        scope,      "--remove", NULL};
    return virsh(element != NULL ? set : remove, NULL, err);
}

/* Writes the hold to the live and the persistent definition, so that it survives a VM restart. */
static int write_hold(const char *vm, const char *element, struct err *err)
{
    _cleanup_(freep) char *definition = NULL;
    struct err ignored; /* a transient VM has no persistent definition */
    if (read_definition(vm, &definition, err) < 0)
        return -(int)err->code;
    if (!is_running(definition))
        return write_metadata(vm, LOCAL_HOLD_URI, "--config", element, err);
    if (write_metadata(vm, LOCAL_HOLD_URI, "--live", element, err) < 0)
        return err_wrap(err, "cannot change the hold of VM %s, which may be migrating", vm);
    write_metadata(vm, LOCAL_HOLD_URI, "--config", element, &ignored);
    return 0;
}

static void add_attribute(struct buf *b, const char *name, const char *value)
{
    buf_addf(b, " %s='", name);
    for (; *value != '\0'; value++) {
        if (strchr("<>&'\"", *value) != NULL)
            buf_addf(b, "&#%d;", *value);
        else
            buf_add(b, value, 1);
    }
    buf_adds(b, "'");
}

/* A VM has only one local hold, and the first of two jobs to finish would release it. */
int local_hold_check_none(const char *vm, msec now, struct err *err)
{
    _cleanup_(freep) char *definition = NULL;
    char text[TIME_TEXT_SIZE] = "";
    msec until;
    if (read_definition(vm, &definition, err) < 0)
        return -(int)err->code;
    const char *hold = strstr(definition, LOCAL_HOLD_URI);
    if (hold == NULL || sscanf(hold, LOCAL_HOLD_URI "\" until=\"%24[^\"]", text) != 1 ||
        time_parse(text, &until, &(struct err){0}) < 0 || until <= now)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "another job holds VM %s until %s; wait for that job, or add --replace", vm,
                   text);
}

int local_hold_set(const char *vm, msec until, const char *reason, struct err *err)
{
    _cleanup_(buf_done) struct buf element = {0};
    buf_addf(&element, "<hold until='%s'", TIME_TEXT(until));
    if (reason != NULL) {
        _cleanup_(freep) char *label = text_label(reason, REASON_MAX);
        add_attribute(&element, "reason", label);
    }
    buf_adds(&element, "/>");
    return write_hold(vm, element.data, err);
}

int local_hold_release(const char *vm, struct err *err)
{
    return write_hold(vm, NULL, err);
}

/* Returns the highest "index" attribute among the disk <source> elements of the domain XML. */
static unsigned long last_image_index(const char *definition)
{
    static const char attribute[] = " index='";
    unsigned long last = 0;
    for (const char *at = definition; (at = strstr(at + 1, attribute)) != NULL;) {
        const char *element = memrchr(definition, '<', (size_t)(at - definition));
        if (element != NULL && strncmp(element, "<source ", strlen("<source ")) == 0)
            last = MAX(last, strtoul(at + strlen(attribute), NULL, 10));
    }
    return last;
}

int local_hold_ignore_backup_overlays(const char *vm, msec until, struct err *err)
{
    _cleanup_(freep) char *definition = NULL;
    if (read_definition(vm, &definition, err) < 0)
        return -(int)err->code;
    if (!is_running(definition)) /* only the agent's record makes its overlays count */
        return write_metadata(vm, LOCAL_OVERLAYS_URI, "--config", NULL, err);
    _cleanup_(freep) char *element = xasprintf("<ignore until='%s' last_index='%lu'/>",
                                               TIME_TEXT(until), last_image_index(definition));
    return write_metadata(vm, LOCAL_OVERLAYS_URI, "--live", element, err);
}
