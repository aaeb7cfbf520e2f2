/* main.c - prints what one cluster of a stored set contains. See tests/compat/README.md.
 *
 * usage: describe-stored DIRECTORY
 *
 * The readers may write to the directory, so it must be a copy. */
#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/definition/xml.h"
#include "tests/compat/describe/describe.h"
#include "tls/authority/authority.h"
#include "tls/pki/file.h"

#define TEXT_MAX (1 << 20)

typedef json_t *file_describer(const struct stored_host *host, const char *path);

static char *read_text(const char *path)
{
    char *text = NULL;
    struct err err = {0};
    require_success(file_read(path, TEXT_MAX, &text, NULL, &err), path, &err);
    return text;
}

static struct stored_host open_host(const char *name, msec recorded_at)
{
    struct stored_host host = {.name = name,
                               .directory = xasprintf("hosts/%s", name),
                               .agent_directory = find_agent_directory(name),
                               .recorded_at = recorded_at};
    _cleanup_(freep) char *tls = xasprintf("%s/tls", host.directory);
    struct err err = {0};
    require_success(trust_open(tls, recorded_at, &host.trust, &err), tls, &err);
    return host;
}

static void close_host(struct stored_host *host)
{
    trust_close(host->trust);
    free(host->directory);
    free(host->agent_directory);
}

static json_t *describe_host(const struct stored_host *first, const char *path)
{
    struct stored_host host = open_host(strrchr(path, '/') + 1, first->recorded_at);
    _cleanup_(freep) char *consensus = xasprintf("%s/" STORE_CONSENSUS_FILE, host.agent_directory);
    json_t *result =
        json_pack("{s:o, s:o, s:o, s:o}", "consensus", describe_consensus(&host, consensus),
                  "database", describe_host_database(&host), "archive", describe_archive(&host),
                  "ledger", describe_ledger(&host));
    close_host(&host);
    return result;
}

/* Opens the directory with the keys of its root CAs, which verifies the roster. */
static json_t *describe_identity(const struct stored_host *host, const char *path)
{
    const struct pki_keys unencrypted = {0};
    struct authority authority;
    json_t *certificates = NULL;
    struct err err = {0};
    require_success(authority_open(path, &unencrypted, host->recorded_at, &authority, &err), path,
                    &err);
    require_success(authority_list(&authority, host->recorded_at, &certificates, &err), path, &err);
    json_t *users = json_object();
    for (size_t i = 0; i < authority.roster->n_people; i++) {
        const struct roster_person *user = &authority.roster->people[i];
        json_object_set_new(users, user->name, roles_json(user->roles));
    }
    json_t *result = json_pack("{s:s, s:o, s:o, s:I}", "roster", authority.roster->digest, "users",
                               users, "certificates", certificates, "revocations",
                               (json_int_t)authority_crl_number(&authority));
    authority_done(&authority);
    return result;
}

/* Describes only Skein's metadata. What the devices of a VM require is not stored data. */
static json_t *describe_domain(const struct stored_host *host, const char *path)
{
    (void)host;
    _cleanup_(freep) char *text = read_text(path);
    struct domain_xml domain;
    struct err err = {0};
    require_success(domain_xml_parse(text, &domain, &err), path, &err);
    const Skein__VmDetail *vm = domain.vm;
    json_t *tags = json_object();
    for (size_t i = 0; i < vm->n_tags; i++)
        json_object_set_new(tags, vm->tags[i]->key, json_string(vm->tags[i]->value));
    json_t *result =
        json_pack("{s:s?, s:i, s:o, s:I, s:i, s:b, s:s}", "owner", vm->owner, "priority",
                  (int)vm->priority, "tags", tags, "hold_until", (json_int_t)vm->hold_until_ms,
                  "max_downtime_ms", (int)vm->max_downtime_ms, "postcopy_allowed",
                  vm->postcopy_allowed, "warning", domain.warning);
    domain_xml_done(&domain);
    return result;
}

static void describe_files(const struct stored_host *host, const char *pattern,
                           file_describer *describe, json_t *result)
{
    glob_t files = {0};
    glob(pattern, 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++)
        json_object_set_new(result, files.gl_pathv[i], describe(host, files.gl_pathv[i]));
    globfree(&files);
}

int main(int argc, char **argv)
{
    if (argc != 2 || chdir(argv[1]) < 0) {
        fputs("usage: describe-stored DIRECTORY\n", stderr);
        return 2;
    }
    _cleanup_(freep) char *seconds = read_text("recorded-at");
    struct stored_host first = open_host("hv1", (strtoll(seconds, NULL, 10) + 1) * 1000);
    json_t *result = json_object();
    describe_files(&first, "identity", describe_identity, result);
    describe_files(&first, "hosts/*", describe_host, result);
    describe_files(&first, "moments/*.db", describe_consensus, result);
    describe_files(&first, "backup.json", describe_backup, result);
    describe_files(&first, "domains/*.xml", describe_domain, result);
    int rc = json_dumpf(result, stdout, JSON_COMPACT);
    json_decref(result);
    close_host(&first);
    return rc < 0;
}
