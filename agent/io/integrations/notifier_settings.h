/* notifier_settings.h - notices.* of the configuration; skein-agent.conf(5) explains them. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_NOTIFIER_SETTINGS_H
#define SKEIN_AGENT_IO_INTEGRATIONS_NOTIFIER_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>

struct notifier_settings {
    char **to, **ignore;
    size_t n_to, n_ignore;
    char *console, *from, *smtp, *smtp_user, *smtp_password_file, *smtp_ca_file;
    char *proxy, *no_proxy;
    int after_s;
    /* Only cluster settings provide these; otherwise they are NULL. */
    char **names; /* of each receiver in messages */
    char *smtp_password;
    const struct notifier_settings *file; /* those of agent.conf, whose receivers come first */
};

enum summary_sending { SUMMARY_NEVER, SUMMARY_AFTER_AUTOMATIC_PLANS, SUMMARY_ALWAYS };

/* The cluster settings summary.send and notices.plans. */
struct routine_notices {
    enum summary_sending send;
    bool announces_each_plan;
};

#endif
