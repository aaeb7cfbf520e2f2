/* sign.h - who signs: a person's key and certificate, and commands made with them. */
#ifndef SKEIN_AGENT_CTL_COMMON_SIGN_H
#define SKEIN_AGENT_CTL_COMMON_SIGN_H

#include <jansson.h>

#include "agent/ctl/common/cli.h"

/* Options that every signing command takes. */
struct sign_args {
    const char *key, *certificate, *passphrase_file, *reason, *lifetime;
    int lifetime_default, lifetime_max; /* seconds; 0: an hour, 31 days */
    int backdate; /* seconds by which the signature is backdated, for slow clocks */
    bool dry_run; /* see dry_run.h */
    bool yes;     /* what would be asked is not */
};

/* The options (declare.h) of a command that signs. SIGNED_BY makes a key mandatory. A command that
 * signs only in some cases uses SIGNING_OPTIONS instead, and calls sign_check() itself. */
#define SIGNING_OPTIONS(a)                                                                         \
    OPTION("--dry-run", (a).dry_run, "show what would change, without signing anything"),          \
        KEY_OPTIONS(a)
/* For a command that describes its own --dry-run. */
#define KEY_OPTIONS(a)                                                                             \
    OPTION("--key FILE", (a).key,                                                                  \
           "your private key: a PEM file or a pkcs11: URL (SKEIN_KEY;\n"                           \
           "default: the key of the current context)"),                                            \
        OPTION("--cert FILE", (a).certificate,                                                     \
               "your certificate (SKEIN_CERT; default: next to the key)"),                         \
        OPTION("--passphrase-file FILE", (a).passphrase_file,                                      \
               "read the passphrase or PIN from FILE (default: prompt)"),                          \
        OPTION("--reason TEXT", (a).reason, "record this reason with your signature"),             \
        OPTION("--lifetime TIME", (a).lifetime,                                                    \
               "how long your signature is valid, such as 30m (default: 1h,\n"                     \
               "or longer if the work or the command requires it)"),                               \
        OPTION_SHORT('y', "--yes", (a).yes, "do not ask for confirmation")
#define SIGNED_BY(a) SIGNING_OPTIONS(a), CHECK_SIGNER(a)

/* Takes the key, the certificate and the passphrase file from variables or from the context, if no
 * option names them. sign_check does this too. */
void sign_defaults(const struct cli *cli, struct sign_args *args);

/* 0 when the options name a key and make sense; else the exit status 2, said. Call it first. */
int sign_check(const struct cli *cli, struct sign_args *args);
/* The same without a key. */
int sign_check_values(const struct cli *cli, const struct sign_args *args);

/* Asks for confirmation, unless --yes was given. Returns 0 to continue, or the exit status. */
int sign_prompt_for_confirmation(const struct cli *cli, const struct sign_args *sign,
                                 const char *question);
/* Prints the question and reads the answer from the terminal. */
bool confirm(const char *format, ...) __attribute__((format(printf, 1, 2)));

struct cluster;
struct identity;
struct signer; /* opaque: an opened key, and the cluster it signs for */

/* Loads the key and asks the agent which cluster it serves; refuses a certificate of another. */
int sign_open(const struct cli *cli, const struct sign_args *args, struct signer **ret,
              struct err *err);
/* Like sign_open(), but for the given cluster, without contacting an agent. */
int sign_load_signer_without_agent(const struct cluster *cluster, const struct sign_args *args,
                                   struct signer **ret, struct err *err);
/* Makes a signer from a key that is already open, and that must outlive the signer. */
struct signer *sign_borrow_identity(const struct cluster *cluster, const struct identity *identity,
                                    const char *reason);
void sign_close(struct signer *signer);
DEFINE_CLEANUP(struct signer, sign_close)
const char *sign_name(const struct signer *signer);       /* as the certificate says it */
const char *sign_key_digest(const struct signer *signer); /* as the roster has it */
const char *sign_cluster(const struct signer *signer);    /* the name of the cluster it signs for */
bool sign_is_dry_run(const struct signer *signer);
/* Returns true if the user is at a terminal, and has not given --yes. */
bool sign_may_ask(const struct signer *signer);

/* Adds the reason to command (a type with its fields; taken) and signs it: the envelope, to be
 * freed. */
int sign_seal(const struct signer *signer, json_t *command, char **ret, struct err *err);
/* Makes one signature for the commands of these steps (batch.h). */
int sign_seal_batch(const struct signer *signer, const json_t *steps, char **ret, struct err *err);
/* Posts a signed command. Retries after NOT_LEADER, which means that the command had no effect. */
int sign_post_signed_command(const struct cli *cli, const char *path, const char *envelope,
                             json_t **ret, struct err *err);
/* Signs the command with sign_seal(), and posts it with sign_post_signed_command(). */
int sign_post(const struct cli *cli, const struct signer *signer, json_t *command, const char *path,
              json_t **ret, struct err *err);

/* Signatures for long work. `needed` (lifetime.h) raises the default, but --lifetime prevails. */
msec sign_get_lifetime(const struct signer *signer, msec needed);
bool sign_is_lifetime_fixed(const struct signer *signer);
int sign_seal_for(const struct signer *signer, msec needed, json_t *command, char **ret,
                  struct err *err);
int sign_post_for(const struct cli *cli, const struct signer *signer, msec needed, json_t *command,
                  const char *path, json_t **ret, struct err *err);
/* Prints the lifetime of an approval, and warns if the work is forecast to take longer. */
void sign_print_lifetime(FILE *to, const struct signer *signer, msec needed, msec forecast);

/* Opens the key, and calls command_post_if_changed(). Takes command. */
int sign_command(const struct cli *cli, const struct sign_args *args, json_t *command,
                 const char *path, json_t **ret, struct err *err);

/* Signs and posts the command {"type": type, key: first operand}. On success, prints the agent's
 * response with -o json. Otherwise, if `done` is set, prints `done`, `key` and the operand as one
 * sentence. Returns the exit status. */
int sign_by_name(const struct cli *cli, const struct sign_args *args, const char *path,
                 const char *type, const char *key, const char *done);

#endif
