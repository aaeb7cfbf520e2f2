/* backup_limit.h - the size of a backup file, on which the client and the voters must agree. */
#ifndef SKEIN_PROTO_BACKUP_LIMIT_H
#define SKEIN_PROTO_BACKUP_LIMIT_H

/* Holds full tables of definitions, which are already compressed, in base64. */
#define CLUSTER_BACKUP_BYTES_MAX (384 << 20)

#endif
