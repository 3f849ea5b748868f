room(client
  SOURCES
    client.c
    errand.c
    error.c
    heartbeat.c
    member.c
    message.c
    names.c
    options.c
    pop.c
    pop_remoting.c
    producer/faults.c
    producer/options.c
    producer/prepare.c
    producer/producer.c
    producer/receipt.c
    producer/send.c
    producer/transaction.c
    push/back.c
    push/consume.c
    push/held.c
    push/local.c
    push/offsets.c
    push/options.c
    push/order.c
    push/popping.c
    push/pull.c
    push/push.c
    push/rebalance.c
    route.c
    selection.c
    simple/receive.c
    simple/settle.c
    simple/simple.c
  TESTS push/held_test.c
  USES os codec compress allocate net rpc meta)
target_include_directories(client PUBLIC ${PROJECT_SOURCE_DIR}/include)
