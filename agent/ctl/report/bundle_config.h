/* bundle_config.h - agent.conf for a support bundle. */
#ifndef SKEIN_AGENT_CTL_REPORT_BUNDLE_CONFIG_H
#define SKEIN_AGENT_CTL_REPORT_BUNDLE_CONFIG_H

/* Returns the file without its comments, and with every value hidden that could be a secret. Only
 * plain names, paths, addresses and numbers stay. The file need not be valid. To be freed. */
char *bundle_redact_config(const char *text);

#endif
