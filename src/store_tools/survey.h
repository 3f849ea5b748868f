/* survey.h: what `store convert` shares with the survey of a store. */
#ifndef SKYLARK_TOOLS_SURVEY_H
#define SKYLARK_TOOLS_SURVEY_H

#include "store_tools/store_tools.h"

/* This directory exists from the first change of a conversion until its last one. */
#define CONVERT_OLD "convert-old"

/* As tools_survey(), but it accepts RocksDB databases and an unfinished conversion. */
err_t survey_for_conversion(const struct tools_options *o, struct store_survey *out) MUST_CHECK;

/* Returns NOT_SUPPORTED, with advice, if the store in `root` has a DLedger log. */
err_t survey_check_dledger(struct fs *fs, const char *root) MUST_CHECK;

/* Finds out whether the directory has a RocksDB database that was ever written to. */
err_t survey_find_rocksdb_data(struct fs *fs, const char *directory, bool *out_found) MUST_CHECK;

#endif
