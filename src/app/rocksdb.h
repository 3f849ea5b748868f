/* rocksdb.h - reads a RocksDB database with the system's librocksdb, which is loaded at the first use: nothing else needs it.
 * Threads  the main one; blocks */
#ifndef SKYLARK_APP_ROCKSDB_H
#define SKYLARK_APP_ROCKSDB_H

#include "admin/admin.h"

/* Read-only, also while a broker has it open. SKYLARK_ROCKSDB may name the library. Errors: IO, also when there is no library. */
admin_rocksdb_reader rocksdb_read;

#endif
