add_executable(resizing_sim commands.c consumers.c devices.c faults.c history.c hooks.c library.c
  model.c producers.c stock_broadcaster.c stock_producer.c)
target_link_libraries(resizing_sim PRIVATE mqtt_devices group_proxy client admin)
target_link_options(resizing_sim PRIVATE
  -Wl,--wrap=process_id,--wrap=cut_backlog_ask,--wrap=layout_check_send,--wrap=backlog_measure
  -Wl,--wrap=handle_move_messages,--wrap=handle_mqtt_copy,--wrap=handle_mqtt_hand_over
  -Wl,--wrap=handle_broadcast_consumers)
add_test(NAME resizing_sim COMMAND resizing_sim 1 1)
add_test(NAME resizing_sim_broadcast COMMAND resizing_sim 8 1)
add_test(NAME resizing_sim_held_successor COMMAND resizing_sim 392 1)
