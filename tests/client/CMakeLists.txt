# The client library: against servers that a test scripts, and against the real ones, in a simulated world.
room_test(client_flow_test
  SOURCES
    odd.c
    producer_flow.c
    features_flow.c
    grpc_flow.c
    consumer_flow.c
    push_flow.c
    meddle.c
    pop_flow.c
    pull_flow.c
    group_flow.c
    relayed_flow.c
    simple_flow.c
    transaction_flow.c
    world.c
    ${PROJECT_SOURCE_DIR}/tests/sim/cluster.c
  USES client call_kit sim_clients broker_watch namesrv proxy)
target_link_options(client_flow_test PRIVATE -Wl,--wrap=rpc_peer_request)

# A few seeds here, a thousand by tests/run sim.
room_test(client_sim SOURCES client_sim.c meddle.c odd.c world.c ${PROJECT_SOURCE_DIR}/tests/sim/cluster.c
  USES client call_kit sim_clients broker_watch namesrv proxy)
target_link_options(client_sim PRIVATE -Wl,--wrap=rpc_peer_request)

# The library itself, with threads, examples and installed files, against a real server.
add_executable(client_library library.c teardown.c round.c ${PROJECT_SOURCE_DIR}/tests/kit/test.c)
target_include_directories(client_library PRIVATE ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
target_compile_definitions(client_library PRIVATE FIXTURES="${PROJECT_SOURCE_DIR}/tests/fixtures")
target_link_libraries(client_library PRIVATE libskylark base PkgConfig::CMOCKA)
add_test(NAME client_library COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR})
set_tests_properties(client_library PROPERTIES TIMEOUT 300)

# One suite for every server and transport; tests/run runs it against the original too.
add_executable(client_behaviour behaviour/kit.c behaviour/consuming.c behaviour/producing.c)
target_link_libraries(client_behaviour PRIVATE libskylark Threads::Threads)
add_test(NAME client_behaviour COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/behaviour/run ${PROJECT_BINARY_DIR} skylark)
set_tests_properties(client_behaviour PROPERTIES TIMEOUT 400)

# Programs of tests/client/soak and tests/client/groups.
add_executable(client_cycles cycles.c round.c)
add_executable(client_member members/member.c)
add_executable(client_sender members/sender.c)
target_link_libraries(client_cycles PRIVATE libskylark)
target_link_libraries(client_member PRIVATE libskylark)
target_link_libraries(client_sender PRIVATE libskylark)
add_executable(client_scarce scarce.c round.c ${PROJECT_SOURCE_DIR}/src/client/library.c)
target_link_libraries(client_scarce PRIVATE client)
foreach(name malloc calloc realloc strdup vasprintf __vasprintf_chk
    libdeflate_alloc_compressor libdeflate_alloc_decompressor nanosleep)
  target_link_options(client_scarce PRIVATE -Wl,--wrap=${name})
endforeach()
