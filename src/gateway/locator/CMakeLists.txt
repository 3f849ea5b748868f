room_part(gateway
  SOURCES
    choice.c
    locator.c
    round.c
  TESTS
    choice_test.c)
