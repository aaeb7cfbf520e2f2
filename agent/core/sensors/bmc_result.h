/* bmc_result.h - how a request to a BMC has ended. The numbers are the exit statuses of skein-bmc,
 * and agents exchange them in BmcStatus. */
#ifndef SKEIN_AGENT_CORE_SENSORS_BMC_RESULT_H
#define SKEIN_AGENT_CORE_SENSORS_BMC_RESULT_H

enum bmc_result {
    BMC_OK = 0,
    BMC_FAILED = 1,        /* no response, or any error that is not listed here */
    BMC_PARTIAL = 3,       /* only some sensors were read */
    BMC_LOGIN_REFUSED = 4, /* further attempts could lock the account */
    BMC_CERTIFICATE = 5,   /* not the pinned one, or not trusted; no password was sent */
    BMC_MISMATCH = 6,      /* no system of the BMC is known to be the host */
    BMC_ALREADY_ON = 7,    /* a wake-up has found the power on */
    BMC_PENDING = 8,       /* the first request has not ended yet */
};

/* After a refused login, the checks of a BMC pause, and they end after this many refusals. Some
 * firmware locks the account at the fifth. */
#define BMC_REFUSED_PAUSE_MS 300000
#define BMC_REFUSALS_MAX 3
/* skein bmc add stores a record on all hosts within this time. A later record is another one. */
#define BMC_SAME_RECORD_MS 10000

#endif
