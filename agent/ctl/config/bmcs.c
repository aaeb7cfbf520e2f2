#include "agent/ctl/config/bmcs.h"

#include "agent/setup/fence_devices.h"
#include "proto/base/shell.h"
#include "proto/json_write.h"

static int check_results(const json_t *results, struct err *err)
{
    JSON_EACH_MEMBER (holder, records, results)
        JSON_EACH_MEMBER (host, record, records)
            if (text_at(record, "error") != NULL)
                return err_set(err, ERR_IO, "the BMC of %s on %s: %s", host, holder,
                               text_of(record, "error"));
    return 0;
}

static json_t *find_copy(const struct bmc_session *s, const char *holder, const char *host)
{
    return json_object_get(json_object_get(s->stored, holder), host);
}

/* Runs the operation on every stored copy of these BMCs. */
static json_t *run_on_copies(const struct bmc_session *s, const char *operation, const json_t *bmcs)
{
    _cleanup_json_ json_t *jobs = json_object();
    JSON_EACH_MEMBER (holder, records, s->stored)
        JSON_EACH_MEMBER (host, record, records)
            if (json_object_get(bmcs, host) != NULL)
                json_object_set(json_put_object(jobs, holder), host, json_object_get(bmcs, host));
    return bmc_session_run(s, operation, jobs);
}

int config_bmcs_fetch(const struct cli *cli, struct bmc_session *s, struct configuration *live,
                      struct err *err)
{
    *s = (struct bmc_session){.cli = cli, .place.directory = FENCE_DIRECTORY};
    if (bmc_session_open(s, err) < 0 || check_results(s->stored, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (holder, records, s->stored)
        JSON_EACH_MEMBER (host, record, records)
            json_object_set(live->items[CONFIG_BMC], host, json_at(record, "options"));
    return 0;
}

/* A host needs its own record to enter standby, and another host needs it to wake the host. */
static bool lacks_copy(const struct bmc_session *s, const char *host)
{
    if (json_object_get(s->stored, host) != NULL && find_copy(s, host, host) == NULL)
        return true;
    JSON_EACH_MEMBER (holder, records, s->stored)
        if (strcmp(holder, host) != 0 && json_object_get(records, host) != NULL)
            return false;
    return true;
}

int config_bmcs_compare(const struct bmc_session *s, struct configuration *live,
                        struct configuration *wanted, struct err *err)
{
    _cleanup_json_ json_t *results = run_on_copies(s, "preview", wanted->bmcs);
    if (check_results(results, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (host, bmc, wanted->bmcs) {
        json_t *before = NULL, *after = NULL; /* of the first copy that differs, or else the last */
        JSON_EACH_MEMBER (holder, previews, results) {
            if (find_copy(s, holder, host) == NULL ||
                (before != NULL && !json_equal(before, after)))
                continue;
            before = json_at(find_copy(s, holder, host), "options");
            after = json_at(json_object_get(previews, host), "options");
        }
        if (before == NULL)
            continue;
        if (lacks_copy(s, host)) {
            json_put_string(before, "copies", "incomplete");
            json_put_string(after, "copies", "complete");
        }
        if (text_at(bmc, "unavailable") != NULL)
            fprintf(stderr, "warning: a secret of the BMC of %s was not compared: %s\n", host,
                    text_of(bmc, "unavailable"));
        json_object_set(live->items[CONFIG_BMC], host, before);
        json_object_set(wanted->items[CONFIG_BMC], host, after);
    }
    return 0;
}

static int check_removal(const struct bmc_session *s, const char *host, struct err *err)
{
    if (json_path_equals(json_object_get(s->hosts, host), "state", "standby"))
        return err_set(err, ERR_CONFLICT, "%s is in standby; wake it before you remove its BMC",
                       host);
    JSON_EACH_MEMBER (holder, records, s->stored)
        if (json_path_is_true(json_object_get(records, host), "fencing"))
            return err_set(err, ERR_CONFLICT,
                           "the BMC of %s is also a fence device; to remove it, run: %s", host,
                           SHELL("skein bmc remove --force %s", host));
    return 0;
}

static int check_addition(const struct bmc_session *s, const char *host, const json_t *bmc,
                          struct err *err)
{
    if (json_object_get(s->hosts, host) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list", host);
    if (text_at(bmc, "unavailable") != NULL)
        return err_set(err, ERR_NOT_FOUND, "the BMC of %s: %s", host, text_of(bmc, "unavailable"));
    if (json_at(bmc, "options.username") == NULL ||
        (json_at(bmc, "options.password") == NULL &&
         json_at(bmc, "options.password_script") == NULL))
        return err_set(err, ERR_INVALID, "the BMC of %s requires a username and a password", host);
    return 0;
}

static int add_changed(const struct bmc_session *s, const struct difference *d, bool dry_run,
                       struct err *err)
{
    _cleanup_json_ json_t *bmcs = json_object();
    JSON_EACH_MEMBER (host, after, d->changes[CONFIG_BMC])
        if (!json_is_null(after))
            json_object_set(bmcs, host, json_object_get(d->wanted->bmcs, host));
    if (json_object_size(bmcs) == 0 || bmc_add_list(s, bmcs, dry_run, err) == 0)
        return 0;
    _cleanup_(freep) char *message = xstrdup(err->msg);
    for (char *rest = message, *word; (word = strsep(&rest, " :;")) != NULL;)
        if (json_object_get(bmcs, word) != NULL)
            return configuration_locate_error(d->wanted, CONFIG_BMC, word, err);
    return -(int)err->code;
}

int config_bmcs_check(const struct bmc_session *s, const struct difference *d, struct err *err)
{
    JSON_EACH_MEMBER (host, after, d->changes[CONFIG_BMC]) {
        const json_t *bmc = json_object_get(d->wanted->bmcs, host);
        int rc = bmc == NULL ? check_removal(s, host, err) : check_addition(s, host, bmc, err);
        if (rc < 0)
            return configuration_locate_error(d->wanted, CONFIG_BMC, host, err);
    }
    return add_changed(s, d, true, err);
}

int config_bmcs_apply(const struct bmc_session *s, const struct difference *d, struct err *err)
{
    _cleanup_json_ json_t *removed = json_object();
    if (add_changed(s, d, false, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (host, after, d->changes[CONFIG_BMC])
        if (json_is_null(after))
            json_put_object(removed, host);
    if (json_object_size(removed) == 0)
        return 0;
    _cleanup_json_ json_t *results = run_on_copies(s, "remove", removed);
    return check_results(results, err);
}
