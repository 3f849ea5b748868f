# What fuzz_broker and fuzz_namesrv share.
add_library(request_scripts OBJECT catalog.c client.c machine.c mutator.c script.c servers.c values.c)
target_link_libraries(request_scripts PUBLIC broker_watch failover namesrv fake_etcd fake_object_store sim)
target_include_directories(request_scripts PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
# Only the servers' coverage makes an input worth keeping.
target_compile_options(request_scripts PRIVATE -fno-sanitize=fuzzer-no-link
  -fno-sanitize-coverage=inline-8bit-counters,pc-table)

# catalog.c counts the calls of each handler.
set(catalog ${PROJECT_SOURCE_DIR}/src/catalog/requests.def)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${catalog})
file(STRINGS ${catalog} handlers REGEX "^(BROKER|NAMESRV)_REQUEST")
list(TRANSFORM handlers REPLACE "^[^,]+,[^,]+, *([a-z0-9_]+),.*" "\\1")
list(REMOVE_DUPLICATES handlers)
list(JOIN handlers ")\nHANDLER(" rows)
file(CONFIGURE OUTPUT request_handlers.inc CONTENT "HANDLER(${rows})\n")
list(TRANSFORM handlers PREPEND handle_)

# machine.c replaces the others.
set(wrapped ${handlers} socket getaddrinfo open uv_loop_init fs_real getrandom process_id
  machine_memory_bytes process_use_read)
list(TRANSFORM wrapped PREPEND -Wl,--wrap=)
target_link_options(request_scripts INTERFACE ${wrapped})
