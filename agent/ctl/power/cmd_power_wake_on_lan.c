/* skein power wake-on-lan: lets hosts without a BMC sleep, after a check of their cards. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/power/steps.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_values.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define CARDS_PATH "/v1/bmcs"
#define REPORT_TIMEOUT_MS                                                                          \
    20000 /* for each host to receive its tag, and to report to the leader                         \
           */

struct wake_on_lan_args {
    struct sign_args sign;
    bool remove;
};

static const json_t *find_row(const json_t *response, const char *host)
{
    return json_find_object_by_string(json_at(response, "bmcs"), "host", host);
}

static int check_card(const json_t *card, struct err *err)
{
    if (card == NULL)
        return err_set(err, ERR_UNSUPPORTED,
                       "it reports no network card; it needs libvirt, Skein 0.8.0 or later, and no "
                       "power.driver \"off\" or \"command\" in agent.conf");
    if (text_at(card, "error") != NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s", text_of(card, "error"));
    if (json_array_size(json_at(card, "wakers")) == 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "no other host can send packets to %s in the network %s; a broadcast does "
                       "not cross a router",
                       text_of(card, "card"), text_or(card, "network", "of that card"));
    return 0;
}

/* Describes each host, and returns false if one of them could not be woken. */
static bool check_cards(const struct steps *s, const json_t *cards)
{
    bool are_all_usable = true;
    JSON_EACH (row, cards) {
        const json_t *card = json_at(row, "wake_on_lan");
        struct err why;
        if (check_card(card, &why) < 0) {
            fprintf(stderr, "%s cannot use wake-on-LAN: %s\n", text_of(row, "host"), why.msg);
            are_all_usable = false;
            continue;
        }
        _cleanup_(freep) char *wakers = json_join(json_at(card, "wakers"), ", ");
        steps_print(s, "%s wakes through its card %s (%s). These hosts can send the packet: %s\n",
                    text_of(row, "host"), text_of(card, "card"), text_of(card, "mac"), wakers);
    }
    return are_all_usable;
}

static int list_cards(const struct steps *s, json_t *cards, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    if (steps_fetch(s, CARDS_PATH, &response, err) < 0)
        return -(int)err->code;
    for (int i = 0; i < s->cli->n_operands; i++) {
        const char *host = s->cli->operands[i];
        const json_t *row = find_row(response, host);
        if (row == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list",
                           host);
        if (json_find_object_by_string(cards, "host", host) == NULL)
            json_array_append_new(cards, json_pack("{s:s, s:O*}", "host", host, "wake_on_lan",
                                                   json_at(row, "wake_on_lan")));
    }
    return 0;
}

static json_t *make_command(const json_t *cards, bool removes)
{
    json_t *values = json_object();
    JSON_EACH (row, cards) {
        _cleanup_(freep) char *key = tag_setting(TAG_HOST, text_of(row, "host"), TAG_WAKE_ON_LAN);
        json_object_set_new(values, key, removes ? json_null() : json_string(TAG_WAKE_ON_LAN_ON));
    }
    return json_pack("{s:s, s:o}", "type", "config-set", "values", values);
}

static bool are_cards_used(const json_t *response, const void *cards)
{
    JSON_EACH (row, (const json_t *)cards)
        if (!json_path_is_true(find_row(response, text_of(row, "host")), "wake_on_lan.used"))
            return false;
    return true;
}

/* Waits, so that skein power enable can follow at once. Returns the exit status. */
static int use_cards(const struct steps *s, const json_t *result)
{
    const json_t *cards = json_at(result, "hosts");
    const struct wait_loop loop = {.limit = REPORT_TIMEOUT_MS};
    struct err late;
    if (wait_for_response(loop, s->cli, CARDS_PATH, are_cards_used, cards, NULL, &late) < 0)
        steps_print(s, "A host that is not running adopts the setting when it returns.\n");
    JSON_EACH (row, cards)
        json_object_set_new(json_at(row, "wake_on_lan"), "used", json_true());
    return cli_print_result(
        s->cli, result,
        "Wake-on-LAN is on. To test it and save power, run: skein power enable\n"
        "Stay within reach of the power button during that test.\n");
}

static int stop_using_cards(const struct steps *s, const json_t *result)
{
    JSON_EACH (row, json_at(result, "hosts"))
        json_object_del(row, "wake_on_lan");
    return cli_print_result(s->cli, result,
                            "Wake-on-LAN is off, unless a host's agent.conf selects it.\n");
}

CLI_COMMAND(
    cmd_power_wake_on_lan, struct wake_on_lan_args, a,
    (.name = "power wake-on-lan", .formats = CLI_JSON, .min = 1, .max = CLI_MANY_MAX),
    "usage: skein power wake-on-lan [--dry-run] [--remove] HOST...\n\n"
    "Let hosts without a BMC sleep by suspending. Skein finds each host's network card, also "
    "behind\n"
    "a bridge or bond, and enables wake-on-LAN on it before each standby. The other hosts of its\n"
    "subnet send the packet. If one of the hosts could not be woken, the command changes nothing.\n"
    "A host sleeps only after it has passed the wake test of skein power enable.\n\n",
    OPTION("--dry-run", a.sign.dry_run, "check the cards without changing anything"),
    OPTION("--remove", a.remove, "stop using wake-on-LAN for these hosts"), KEY_OPTIONS(a.sign),
    EXAMPLES("  skein power wake-on-lan hv2 hv3\n"))
{
    int status = a.sign.dry_run ? sign_check_values(cli, &a.sign) : sign_check(cli, &a.sign);
    if (status != 0)
        return status;
    struct steps s = {.cli = cli, .sign = a.sign};
    _cleanup_json_ json_t *result = json_pack("{s:b, s:[]}", "dry_run", a.sign.dry_run, "hosts");
    if (list_cards(&s, json_at(result, "hosts"), err) < 0)
        return cli_failed(err);
    if (!a.remove && !check_cards(&s, json_at(result, "hosts"))) {
        err_set(err, ERR_UNSUPPORTED,
                "not all of these hosts could be woken, so nothing was changed");
        return cli_failed(err);
    }
    _cleanup_json_ json_t *response = NULL;
    json_t *command = make_command(json_at(result, "hosts"), a.remove);
    if (a.sign.dry_run)
        return dry_run_report(cli, &a.sign, command, result, err) < 0 ? cli_failed(err) : 0;
    if (sign_command(cli, &a.sign, command, "/v1/config", &response, err) < 0)
        return cli_failed(err);
    return a.remove ? stop_using_cards(&s, result) : use_cards(&s, result);
}
