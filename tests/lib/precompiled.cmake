# Precompiles the largest headers, which saves a fifth of the time in builds with little optimisation.
# The sanitizer build and the builds of the released versions include this file.
# The release build does not, because a precompiled header would hide a missing #include.
foreach(library skein_agent_core skein_agent_io skein_agent_ctl skein_libvirt)
    if(TARGET ${library})
        target_precompile_headers(${library} PRIVATE <stdio.h> <stdlib.h> <string.h> <jansson.h> <proto/skein.pb-c.h>)
    endif()
endforeach()
