#include "agent/io/libvirt/vm/definition_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "agent/io/config/libvirt_conf.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

int definition_sync_all(struct err *err)
{
    _cleanup_(closep) int fd =
        open(LIBVIRT_CONF_DIRECTORY "/qemu", O_RDONLY | O_CLOEXEC | O_DIRECTORY);
    if (fd < 0) /* this libvirt keeps them elsewhere */
        sync();
    else if (fsync(fd) < 0)
        return err_set(err, ERR_IO, "cannot flush libvirt's definitions: %s", strerror(errno));
    return 0;
}
