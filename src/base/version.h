/* version.h: Skylark's own version. */
#ifndef SKYLARK_BASE_VERSION_H
#define SKYLARK_BASE_VERSION_H

#define SKYLARK_VERSION "0.5.0"

#endif
