room_part(mqtt)
