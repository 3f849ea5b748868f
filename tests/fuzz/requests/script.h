/* script.h: the fuzz target of a server. Its input is a script of requests (../README.md). */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_SCRIPT_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_SCRIPT_H

#include "base/config/config.h"

/* The program defines it as CONFIG_BROKER or CONFIG_NAMESRV. */
extern const enum config_owner script_target;

/* Runs any text against new servers, and aborts if they misbehave. */
void script_run(struct slice text);

#endif
