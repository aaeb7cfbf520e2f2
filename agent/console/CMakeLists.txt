# The web page, compiled in: each file of page/ is an array, and assets.c finds it by its name.
file(GLOB pages CONFIGURE_DEPENDS page/*)

# The scripts are served as one file.
file(GLOB modules page/*.js)
set(bundle ${CMAKE_CURRENT_BINARY_DIR}/bundle/main.js)
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/bundle)
add_custom_command(OUTPUT ${bundle}
    COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/bundle.sh ${CMAKE_CURRENT_SOURCE_DIR}/page > ${bundle}
    DEPENDS ${modules} bundle.sh VERBATIM)
list(REMOVE_ITEM pages ${modules})
list(APPEND pages ${bundle})

# The chart library is compiled in as well, so that the console needs no other server.
set(dygraphs_version 2.2.1)
find_file(SKEIN_DYGRAPHS dygraph.min.js PATHS /usr/share/javascript/dygraphs DOC "dygraph.min.js of dygraphs ${dygraphs_version}")
if(SKEIN_DYGRAPHS)
    file(READ ${SKEIN_DYGRAPHS} dygraphs_banner LIMIT 100)
endif()
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" dygraphs_found "${dygraphs_banner}")
if(NOT dygraphs_found VERSION_GREATER_EQUAL dygraphs_version)
    message(FATAL_ERROR "The console requires dygraphs ${dygraphs_version} or later. Install libjs-dygraphs, or unpack the result of "
        "'npm pack dygraphs@${dygraphs_version}' and pass -DSKEIN_DYGRAPHS=/PATH/package/dist/dygraph.min.js")
endif()
list(APPEND pages ${SKEIN_DYGRAPHS})

set(headers "")
set(table "")
foreach(page ${pages})
    get_filename_component(name ${page} NAME)
    get_filename_component(ending ${page} LAST_EXT)
    string(MAKE_C_IDENTIFIER ${name} id)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${id}.h)
    set(gzip_out ${CMAKE_CURRENT_BINARY_DIR}/${id}_gzip.h)
    add_custom_command(OUTPUT ${out} ${gzip_out}
        COMMAND sed -E -n -f ${CMAKE_CURRENT_SOURCE_DIR}/comments.sed -e "w ${name}" ${page}
        COMMAND ${CMAKE_COMMAND} -DIN=${name} -DOUT=${out} -DNAME=${id} -P ${CMAKE_SOURCE_DIR}/proto/embed.cmake
        COMMAND gzip -9 --no-name --keep --force ${name}
        COMMAND ${CMAKE_COMMAND} -DIN=${name}.gz -DOUT=${gzip_out} -DNAME=${id}_gzip -P ${CMAKE_SOURCE_DIR}/proto/embed.cmake
        DEPENDS ${page} comments.sed ${CMAKE_SOURCE_DIR}/proto/embed.cmake VERBATIM)
    list(APPEND headers ${out} ${gzip_out})
    string(APPEND table "#include \"agent/console/${id}.h\"\n#include \"agent/console/${id}_gzip.h\"\n")
    string(APPEND entries "    {\"/${name}\", \"${ending}\", ${id}, sizeof ${id}, ${id}_gzip, sizeof ${id}_gzip},\n")
endforeach()
file(CONFIGURE OUTPUT pages.h CONTENT "${table}\nstatic const struct page pages[] = {\n${entries}};\n" @ONLY)

add_library(skein_console STATIC assets.c ${headers})
