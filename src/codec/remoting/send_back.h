/* send_back.h: a value of CONSUMER_SEND_MSG_BACK that Skylark's servers agree on. */
#ifndef SKYLARK_CODEC_REMOTING_SEND_BACK_H
#define SKYLARK_CODEC_REMOTING_SEND_BACK_H

/* The maxReconsumeTimes of a request for a dead letter (a negative delayLevel, with popTime) whose
 * message has used up its attempts. The record cannot show that for a FIFO message, which is
 * retried in place. Apache RocketMQ ignores the field in such a request. */
enum { SEND_BACK_ATTEMPTS_USED_UP = -1 };

#endif
