# The vocabulary: base types, messages, codec.
find_program(PROTOC_C protoc-c REQUIRED)
find_library(UNISTRING unistring REQUIRED) # it has no pkg-config file
file(GLOB protos CONFIGURE_DEPENDS *.proto)
set(generated "")
foreach(file ${protos})
    get_filename_component(name ${file} NAME_WE)
    set(out ${CMAKE_CURRENT_BINARY_DIR}/${name}.pb-c)
    # protobuf-c 1.3 (Enterprise Linux 9) names struct tags and the last value of a oneof's enum differently.
    if(libprotobuf_c_VERSION VERSION_LESS 1.4)
        set(rename COMMAND sed -i -z -E -e "s/(struct +)_Skein__/\\1Skein__/g"
                               -e "s/[)](\\n[}] \\w+Case)/__CASE)\\1/g" ${out}.h)
    endif()
    add_custom_command(
        OUTPUT ${out}.c ${out}.h
        COMMAND ${PROTOC_C} --proto_path=${CMAKE_CURRENT_SOURCE_DIR}
                --c_out=${CMAKE_CURRENT_BINARY_DIR} ${file}
        ${rename}
        DEPENDS ${file} VERBATIM)
    list(APPEND generated ${out}.c ${out}.h)
endforeach()
set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS "-w")

file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.c)
add_library(skein_messages STATIC ${generated})
target_link_libraries(skein_messages PUBLIC PkgConfig::libprotobuf_c)
add_library(skein_proto STATIC ${sources})
add_dependencies(skein_proto skein_messages)
# A module uses the messages of the program that loads it (agent/io/CMakeLists.txt).
target_link_libraries(skein_proto INTERFACE
    $<$<NOT:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,MODULE_LIBRARY>>:skein_messages>)
target_link_libraries(skein_proto PUBLIC PkgConfig::libprotobuf_c PkgConfig::jansson
                                         PkgConfig::gnutls ${UNISTRING} m)
