# Write the output of deploy/version to OUT/version.txt and OUT/version.c. Unchanged files keep their time.
execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/version
                OUTPUT_VARIABLE version OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(CONFIGURE OUTPUT ${OUT}/version.txt CONTENT "${version}\n")
file(CONFIGURE OUTPUT ${OUT}/version.c CONTENT "const char skein_version[] = \"${version}\";\n")
