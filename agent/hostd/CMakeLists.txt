# The program that runs as root.
add_library(skein_agent_hostd STATIC
    grant.c
    guard.c
    guard_address.c
    guard_build.c
    guard_plan.c
    ledger.c
    operations.c
    serve.c)

target_link_libraries(skein_agent_hostd PUBLIC skein_agent_io)

add_executable(skein-hostd main.c)
target_link_libraries(skein-hostd PRIVATE skein_agent_hostd skein_version)
if(NOT SKEIN_SANITIZE) # see agent/io/CMakeLists.txt
    target_link_options(skein-hostd PRIVATE LINKER:--as-needed,--gc-sections)
endif()
add_dependencies(skein-agent skein-hostd)
