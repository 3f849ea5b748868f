/* machine.h: keeps the real machine out of the servers. The linker replaces (--wrap) the functions
 * that would reach its sockets or files, or make two runs of an input differ. */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_MACHINE_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_MACHINE_H

/* Restarts the sequence of the kernel's random bytes. */
void machine_reset(void);

#endif
