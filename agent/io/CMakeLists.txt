# The agent's shell: everything that touches disk, network, hypervisor or clock.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.c)
list(FILTER sources EXCLUDE REGEX "/io/(image|bmc)/")
set(libvirt_sources ${sources})
list(FILTER libvirt_sources INCLUDE REGEX "/io/(libvirt|definition)/")
set(curl_sources ${sources})
list(FILTER curl_sources INCLUDE REGEX "_curl\\.c$")
list(REMOVE_ITEM sources ${libvirt_sources} ${curl_sources})
pkg_check_modules(libxml2 REQUIRED IMPORTED_TARGET GLOBAL libxml-2.0)
add_library(skein_agent_io STATIC ${sources})
target_link_libraries(skein_agent_io PUBLIC
    skein_proto
    PkgConfig::libuv PkgConfig::raft PkgConfig::sqlite3 PkgConfig::libzstd PkgConfig::libzmq PkgConfig::libsodium
    PkgConfig::libmicrohttpd PkgConfig::libconfig PkgConfig::yajl ${SENSORS_LIBRARY} ${CMAKE_DL_LIBS} Threads::Threads)
target_compile_definitions(skein_agent_io PRIVATE SKEIN_HIDE_RAW_REPORTS) # see agent/core/fleet/reports.h
if(raft_VERSION VERSION_GREATER_EQUAL 0.16 AND raft_VERSION VERSION_LESS 0.22)
    message(FATAL_ERROR "libraft ${raft_VERSION} is between those that consensus/libraft.h knows: 0.15, or 0.22 and later")
endif()
foreach(library skein_console skein_tls skein_agent_setup skein_planner_core skein_planner_trace skein_planner_worker skein_agent_core)
    if(TARGET ${library})
        target_link_libraries(skein_agent_io PUBLIC ${library})
    endif()
endforeach()

# libvirt brings forty libraries, whose relocations and statics are 1 MB a process: only hosts that have it load it
# (module.h). What the module needs of ours it has itself, but for the program's log, and the messages: their descriptors are
# known by their addresses, and take 75 kB of relocations.
# The checksums, mount probes and file records of host/ are shared too, because their state must exist only once.
add_library(skein_module_host INTERFACE)
target_link_libraries(skein_agent_io INTERFACE skein_module_host)
target_link_options(skein_module_host INTERFACE $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:
    LINKER:--export-dynamic-symbol=log_*,--export-dynamic-symbol=skein__*,--export-dynamic-symbol=digest_file,--export-dynamic-symbol=mounts_*,--export-dynamic-symbol=file_record*>)
if(SKEIN_SANITIZE) # looks for the functions that it wraps (libvirt's XDR) when the program starts, and not again
    target_link_libraries(skein_module_host INTERFACE PkgConfig::libvirt)
endif()
add_library(skein_libvirt OBJECT ${libvirt_sources}) # agent/hostd links the module
target_link_libraries(skein_libvirt PUBLIC
    skein_agent_io PkgConfig::libvirt PkgConfig::libvirt_admin
    PkgConfig::libvirt_qemu PkgConfig::libxml2)
add_library(skein-curl MODULE ${curl_sources})
target_link_libraries(skein-curl PRIVATE skein_proto PkgConfig::libcurl Threads::Threads)
set_target_properties(skein-curl PROPERTIES
    PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/skein)

add_executable(skein-agent main.c)
target_link_libraries(skein-agent PRIVATE skein_agent_io skein_version)
add_dependencies(skein-agent skein-libvirt skein-curl)

# Parses disk images for host/storage/image.h, in a confined process.
add_executable(skein-image image/main.c image/parse.c ${CMAKE_SOURCE_DIR}/planner/worker/confine.c)
target_link_libraries(skein-image PRIVATE skein_proto PkgConfig::libseccomp)
target_link_options(skein-image PRIVATE LINKER:--as-needed)
set_target_properties(skein-image PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/skein)
add_dependencies(skein_agent_io skein-image)

# Asks the machine's BMC (host/sensors/bmc.h). Without FreeIPMI all is there but that.
add_library(skein_agent_io_bmc STATIC bmc/redfish.c bmc/redfish_chassis.c bmc/redfish_dump.c bmc/redfish_sensors.c bmc/redfish_system.c)
target_link_libraries(skein_agent_io_bmc PUBLIC skein_agent_io)
pkg_check_modules(ipmi IMPORTED_TARGET libipmimonitoring libfreeipmi)
if(ipmi_FOUND)
    add_executable(skein-bmc bmc/main.c bmc/operations.c bmc/ipmi.c bmc/ipmi_inventory.c bmc/redfish_https.c)
    target_link_libraries(skein-bmc PRIVATE skein_agent_io_bmc PkgConfig::ipmi PkgConfig::libcurl)
    target_link_options(skein-bmc PRIVATE LINKER:--as-needed)
    set_target_properties(skein-bmc PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/skein)
    add_dependencies(skein-agent skein-bmc)
else()
    message(STATUS "no FreeIPMI (libipmimonitoring-dev, libfreeipmi-dev): agents will not ask BMCs")
endif()
