/* judge_rdma.c - checks whether a host can migrate over RDMA. */
#include "agent/core/model/judge.h"
#include "planner/core/model/defects.h"
#include "proto/base/texts.h"

int judge_rdma(const char *name, const Skein__HostCapability *host, const char *address,
               struct err *err)
{
    const char *lack;
    if (!is_nonempty(host->qemu) || defect_is_in_version(QEMU_RDMA_RETURN_PATH, host->qemu))
        lack = "QEMU 8.0 or later";
    else if (defect_qemu_lacks((const char *const *)host->offers, host->n_offers, QEMU_OFFER_RDMA))
        lack = "a QEMU that was built with RDMA support";
    else if (!texts_contain_n(host->offers, host->n_offers, JUDGE_RDMA_OFFER))
        lack = "the kernel module rdma_ucm (modprobe rdma_ucm)";
    else if (text_is(address, ""))
        lack = "the RDMA interface's address in migration.address";
    else
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "NO_RDMA", "NO_RDMA: RDMA requires %s on %s", lack,
                         name);
}
