room_part(broker)
