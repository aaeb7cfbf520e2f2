# The program that runs as root, and the libvirt module that it loads.
# They link only proto and the sources that are listed here and in sources.cmake.
add_library(skein_agent_hostd STATIC
    grant.c
    guard.c
    guard_address.c
    guard_build.c
    guard_plan.c
    ledger.c
    operations.c
    prepare.c
    program.c
    release.c
    serve.c)
target_link_libraries(skein_agent_hostd PUBLIC skein_hostd_shared)

# The code that root shares with the agent, which also runs it in the single-process mode.
add_library(skein_hostd_shared STATIC)
target_link_libraries(skein_hostd_shared PUBLIC
    skein_proto PkgConfig::libuv PkgConfig::libzstd PkgConfig::libsodium PkgConfig::libconfig ${SENSORS_LIBRARY} ${CMAKE_DL_LIBS} Threads::Threads)

# Only a process that uses libvirt loads its forty libraries (agent/io/base/module.h).
add_library(skein-libvirt MODULE)
target_link_libraries(skein-libvirt PRIVATE
    skein_hostd_shared PkgConfig::libvirt PkgConfig::libvirt_admin PkgConfig::libvirt_qemu PkgConfig::libxml2)
set_target_properties(skein-libvirt PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/skein)

# Adds the listed sources to the target. It reuses the library's objects, so that nothing is compiled twice.
function(take_sources target library)
    get_target_property(directory ${library} SOURCE_DIR)
    file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${directory})
    list(TRANSFORM ARGN REPLACE "^${directory}/" "" OUTPUT_VARIABLE names)
    list(JOIN names "|" names)
    target_sources(${target} PRIVATE "$<FILTER:$<TARGET_OBJECTS:${library}>,INCLUDE,[.]dir/([.]/)?(${names})[.]o$>")
    set_target_properties(${target} PROPERTIES LINKER_LANGUAGE C)
    add_dependencies(${target} ${library})
endfunction()
include(sources.cmake)

add_executable(skein-hostd main.c)
target_link_libraries(skein-hostd PRIVATE skein_agent_hostd skein_module_host skein_version)
add_dependencies(skein-agent skein-hostd)

foreach(target skein-hostd skein-libvirt)
    target_link_options(${target} PRIVATE LINKER:-Map=${CMAKE_CURRENT_BINARY_DIR}/${target}.map) # for tests/lint/root.sh
    if(NOT SKEIN_SANITIZE) # see skein_module_host
        target_link_options(${target} PRIVATE LINKER:--as-needed)
    endif()
endforeach()
