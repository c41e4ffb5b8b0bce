// Keeps the reply to a periodic call until the next call is sent.
//
// Cap'n Proto 0.9 sends a `Finish` message when a reply is dropped. Sent alone, it wakes the callee a second
// time. Sent with the next call, it shares that call's write and wake-up. Later versions omit the message.
//
// Owner: the caller. Thread: the control thread. It may outlive the connection.
#pragma once

#include <capnp/capability.h>

namespace troupe {

template <class Results>
class LastReply {
 public:
  template <class Params>
  capnp::RemotePromise<Results> send(capnp::Request<Params, Results> next) {
    reply_ = nullptr;
    return next.send();
  }
  void keep(capnp::Response<Results> reply) { reply_ = kj::mv(reply); }

 private:
  kj::Maybe<capnp::Response<Results>> reply_;
};

}  // namespace troupe
