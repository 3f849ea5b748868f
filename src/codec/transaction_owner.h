/* transaction_owner.h: the names by which brokers and proxies know who may end a transaction
 * (docs/internals/protocol/transactions.md). */
#ifndef SKYLARK_CODEC_TRANSACTION_OWNER_H
#define SKYLARK_CODEC_TRANSACTION_OWNER_H

#include "base/slice.h"

#define ATTRIBUTE_OWNER_ONLY "transaction.owner.only"

/* The user who began the transaction. Only a broker sets it, and a commit keeps it. */
#define PROPERTY_TRANSACTION_OWNER SLICE("TRAN_OWNER")

/* The start of the client id with which a proxy joins the groups of its gRPC producers. */
#define PROXY_PRODUCER_ID "rmq-proxy-producer-client"

#endif
