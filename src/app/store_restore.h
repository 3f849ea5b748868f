/* store_restore.h: the command `skylark store restore`. */
#ifndef SKYLARK_APP_STORE_RESTORE_H
#define SKYLARK_APP_STORE_RESTORE_H

/* Returns the exit status. */
int cmd_store_restore(int argc, char **argv);

#endif
