/* allocator.h: how a server uses mimalloc. */
#ifndef SKYLARK_APP_ALLOCATOR_H
#define SKYLARK_APP_ALLOCATOR_H

/* Call it before any loop runs. It does nothing in a build without mimalloc. */
void allocator_configure(void);

#endif
