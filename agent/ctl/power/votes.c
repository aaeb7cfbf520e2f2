#include "agent/ctl/power/votes.h"

#include "agent/ctl/common/dispatch.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

json_t *power_votes_choose(const struct model *m, const struct installation *how)
{
    json_t *names = json_array();
    if (!installed_choice_of_voters_matters(m))
        return names;
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    installed_assume(&after, how);
    bool has_changed = false;
    for (int h = 0; h < m->n_hosts; h++) {
        if (after.hosts[h].voter == TRI_YES)
            json_array_append_new(names, json_string(after.hosts[h].name));
        if ((after.hosts[h].voter == TRI_YES) != (m->hosts[h].voter == TRI_YES))
            has_changed = true;
    }
    if (!has_changed)
        json_array_clear(names);
    return names;
}

int power_votes_prefer(const struct steps *s, const struct model *m, const json_t *hosts,
                       struct err *err)
{
    if (json_array_size(hosts) == 0)
        return 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        bool is_chosen = json_list_contains(hosts, h->name);
        if (is_chosen == (model_tag(&h->tags, TAG_VOTER) != NULL))
            continue;
        const char *change = is_chosen ? TAG_VOTER "=" TAG_VOTER_PREFERRED : "--remove=" TAG_VOTER;
        if (!steps_run(s, cmd_host_tag,
                       json_pack("[s, o, s]", "tag", json_sprintf("host/%s", h->name), change)))
            return err_set(err, ERR_UNAVAILABLE, "cannot change the tags of %s", h->name);
    }
    return 0;
}

bool power_votes_have_moved(const json_t *status, const struct model *m, const json_t *hosts)
{
    if (json_array_size(hosts) == 0)
        return true;
    JSON_EACH (voter, json_at(status, "voters")) {
        int h = model_find_host(m, text_of(voter, "host"));
        if (h == MODEL_NONE || json_list_contains(hosts, m->hosts[h].name))
            continue;
        if (installed_host_may_sleep(&m->hosts[h]))
            return false;
    }
    return true;
}
