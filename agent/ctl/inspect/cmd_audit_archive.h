/* cmd_audit_archive.h - skein audit archive: moves old audit records from a host into a file. */
#ifndef SKEIN_AGENT_CTL_INSPECT_CMD_AUDIT_ARCHIVE_H
#define SKEIN_AGENT_CTL_INSPECT_CMD_AUDIT_ARCHIVE_H

int cmd_audit_archive(int argc, char **argv);

#endif
