# As an archive, the libvirt module contributes only its XML parser.
add_library(libvirt_archive STATIC)
target_link_libraries(libvirt_archive PRIVATE skein_libvirt)

add_executable(describe-stored describe/common.c describe/host.c describe/main.c describe/voter.c)
target_link_libraries(describe-stored PRIVATE skein_agent_hostd skein_agent_io skein_tls libvirt_archive)
set_target_properties(describe-stored PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

file(GLOB sets CONFIGURE_DEPENDS stored/*.tar.xz)
foreach(set ${sets})
    get_filename_component(version ${set} NAME)
    string(REPLACE ".tar.xz" "" version ${version})
    add_test(NAME stored.${version} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/stored.py check $<TARGET_FILE:describe-stored> ${version})
    set_tests_properties(stored.${version} PROPERTIES LABELS unit TIMEOUT 600)
endforeach()
