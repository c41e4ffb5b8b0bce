// The requests to the control store that await a reply. A change is answered once it is durable (turns.h).
//
// Owner: HeadState. Thread: the control thread. A request lives until its reply, which is discarded if the
// caller has disconnected. Errors are rejections (kj_exception).
#pragma once

#include <kj/async.h>
#include <kj/function.h>

#include <unordered_map>

#include "gcs/control_store/actions.h"
#include "gcs/store/store.h"

namespace troupe::gcs {

class HeadState;

// The error of a head that no longer owns the store. Clients treat it as a disconnect, and so retry their
// requests with the next head.
kj::Exception replaced_head(const Store& store);

class PendingRequests {
 public:
  explicit PendingRequests(HeadState& head) : head_(head) {}

  struct Begun {
    RequestId request;
    kj::Promise<kj::Own<Answer>> answer;
  };
  // `at_once` runs on a successful reply, before any resulting message is sent.
  Begun begin(kj::Function<void(const Answer&)> at_once);

  void answer(RequestId request, Answer answer);
  // The change may or may not persist. Effects that only the caller could have used are rolled back.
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
