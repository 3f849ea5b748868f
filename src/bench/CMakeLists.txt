room(bench
  SOURCES
    bench.c
    histogram.c
    options.c
    receiver.c
    report.c
    sender.c
  TESTS histogram_test.c
  USES os client)
