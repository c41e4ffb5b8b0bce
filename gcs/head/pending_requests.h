// The requests to the control store that await an answer. The answer to a change comes when that is durable
// (turns.h).
//
// Owner: HeadState. Thread: the control thread. Lifetime: a request lives until it is answered; one whose
// asker has gone is answered into the void. Errors are rejections (kj_exception).
#pragma once

#include <kj/async.h>
#include <kj/function.h>

#include <unordered_map>

#include "gcs/control_store/actions.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class HeadState;

// What a head that no longer owns the store tells its clients: to them as if the connection broke, so that
// they ask the same of the next head.
kj::Exception replaced_head(const Store& store);

class PendingRequests {
 public:
  explicit PendingRequests(HeadState& head) : head_(head) {}

  struct Begun {
    RequestId request;
    kj::Promise<kj::Own<Answer>> answer;
  };
  // `at_once` runs with the answer, before anything that follows from it is sent; not with an Error.
  Begun begin(kj::Function<void(const Answer&)> at_once);

  void answer(RequestId request, Answer answer);
  // The change may or may not survive; what only the asker could have used is taken back.
  void refuse(Reply reply, const Error& error);
  void forget_all() { asks_.clear(); }

 private:
  struct Ask {
    kj::Own<kj::PromiseFulfiller<kj::Own<Answer>>> fulfiller;
    kj::Function<void(const Answer&)> at_once;
  };

  HeadState& head_;
  RequestId last_request_ = 0;
  std::unordered_map<RequestId, Ask> asks_;
};

}  // namespace troupe::gcs
