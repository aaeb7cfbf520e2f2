# What tests share: the checker of invariants, and the simulation's network.
file(GLOB sources CONFIGURE_DEPENDS *.c)
list(FILTER sources EXCLUDE REGEX "_main\\.c$")
add_library(skein_tests_lib STATIC ${sources})
target_link_libraries(skein_tests_lib PUBLIC skein_proto)
add_executable(invariants invariants_main.c)
target_link_libraries(invariants PRIVATE skein_tests_lib)
set_target_properties(invariants PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Unit tests link these libraries to avoid repeating slow operations on private keys.
add_library(rsa_pool OBJECT keys/rsa_pool.c)
target_compile_definitions(rsa_pool PRIVATE RSA_POOL_DIRECTORY="${CMAKE_BINARY_DIR}/tests/rsa-pool")
target_link_libraries(rsa_pool PUBLIC skein_tls)
target_link_options(rsa_pool INTERFACE LINKER:--wrap=gnutls_x509_privkey_generate)
add_library(decryption_cache OBJECT keys/decryption_cache.c)
target_link_libraries(decryption_cache PUBLIC skein_tls)
target_link_options(decryption_cache INTERFACE LINKER:--wrap=gnutls_x509_privkey_import2)
