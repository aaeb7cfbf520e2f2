#include "proto/cluster_version.h"

const char *cluster_version_name(enum cluster_version version)
{
    switch (version) {
    case CLUSTER_VERSION_0_7:
        return "0.7.0";
    case CLUSTER_VERSION_0_8:
        return "0.8.0";
    }
    return "unknown";
}
