#include "agent/ctl/common/finding.h"

#include <unistd.h>

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/sign.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define KEYS_SHOWN 10

void finding_warn(const struct cli *cli, const char *code, const char *about)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    text_tidy_json(&status);
    JSON_EACH (f, json_object_get(status, "health")) {
        if (strcmp(text_or(f, "code", ""), code) == 0 &&
            (about == NULL || strcmp(text_or(f, "about", ""), about) == 0))
            fprintf(stderr, "warning: %s; %s\n", text_or(f, "message", ""),
                    text_or(f, "remedy", ""));
    }
}

void finding_warn_of_freeze(const json_t *status)
{
    _cleanup_json_ json_t *freezes = text_sanitize_json_copy(json_at(status, "freezes"));
    JSON_EACH (freeze, freezes)
        if (json_path_is_true(freeze, "shutdown"))
            fputs("warning: no plan starts, because the cluster is shut down; to start it, run: "
                  "skein cluster start\n",
                  stderr);
        else
            fprintf(stderr,
                    "warning: no plan starts before %.19sZ, because %s has frozen the cluster; to "
                    "end the freeze, run: skein unfreeze\n",
                    text_of(freeze, "until"), text_of(freeze, "person"));
}

void finding_warn_if_freeze_blocks_ha(const struct cli *cli)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    JSON_EACH (freeze, json_at(status, "freezes"))
        if (json_path_is_true(freeze, "suspends_ha") && !json_path_is_true(freeze, "shutdown")) {
            finding_warn(cli, "SKEIN_FROZEN", NULL);
            return;
        }
}

/* Warns if the user has signed an entry of the list that the route returns. */
static void warn_signed(const struct cli *cli, const char *route, const char *list,
                        const char *user, const char *command)
{
    _cleanup_json_ json_t *doc = fetch_optional(cli, route);
    _cleanup_(buf_done) struct buf keys = {0};
    size_t n = 0;
    text_tidy_json(&doc);
    JSON_EACH (entry, json_object_get(doc, list)) {
        if (strcmp(text_or(entry, "person", ""), user) == 0 && n++ < KEYS_SHOWN)
            buf_addf(&keys, "%s%s", n > 1 ? ", " : "", text_or(entry, "key", "?"));
    }
    if (n > KEYS_SHOWN)
        buf_addf(&keys, " and %zu more", n - KEYS_SHOWN);
    if (n > 0)
        fprintf(
            stderr,
            "warning: new hosts will reject the %s that %s signed (%s); set them again with %s\n",
            list, user, keys.data, command);
}

int finding_warn_if_user_enabled_ha(const struct cli *cli, const char *user, bool is_unattended,
                                    struct err *err)
{
    _cleanup_json_ json_t *ha = fetch_optional(cli, "/v1/ha");
    if (ha == NULL || strcmp(text_of(ha, "consent.person"), user) != 0 ||
        text_at(ha, "consent.problem") != NULL)
        return 0;
    err_set(err, ERR_CONFLICT,
            "%s enabled high availability, so this change stops all fencing and restarts until an "
            "admin runs skein ha enable again (skein ha status shows the options)",
            user);
    if (is_unattended)
        return err_wrap(err, "first enable high availability with your own key, or use skein user");
    fprintf(stderr, "warning: %s\n", err->msg);
    /* Prompt only on a terminal, so a script that revokes a stolen key is never blocked. */
    bool asks = isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
    if (asks && sign_prompt_for_confirmation(cli, &(struct sign_args){0}, "Continue?") != 0)
        return err_set(err, ERR_CANCELLED, "first run skein ha enable as another admin");
    *err = (struct err){0};
    return 0;
}

void finding_warn_signer(const struct cli *cli, const char *user, roles kept)
{
    if ((kept & ROLE_ADMIN) == 0)
        warn_signed(cli, "/v1/config", "settings", user, "skein config set");
    if ((kept & (ROLE_ADMIN | ROLE_OPERATOR)) == 0)
        warn_signed(cli, "/v1/tags", "tags", user, "skein tag");
}
