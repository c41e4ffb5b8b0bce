#include "gcs/head/pending_requests.h"

#include "core/base/fault_point.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"

namespace troupe::gcs {
namespace {

FaultPoint crash_before_answer("head.crash.before_answer");

}  // namespace

kj::Exception replaced_head(const Store& store) {
  return kj::Exception(kj::Exception::Type::DISCONNECTED, __FILE__, __LINE__,
                       kj::str("this head no longer owns the store: ", store.state().c_str()));
}

PendingRequests::Begun PendingRequests::begin(kj::Function<void(const Answer&)> at_once) {
  auto pair = kj::newPromiseAndFulfiller<kj::Own<Answer>>();
  RequestId request = ++last_request_;
  asks_.emplace(request, Ask{kj::mv(pair.fulfiller), kj::mv(at_once)});
  return {request, kj::mv(pair.promise)};
}

void PendingRequests::answer(RequestId request, Answer answer) {
  auto at = asks_.find(request);
  if (at == asks_.end()) return;
  crash_before_answer.crash(&head_.timer());
  Ask ask = kj::mv(at->second);
  asks_.erase(at);
  if (const auto* error = std::get_if<Error>(&answer)) {
    ask.fulfiller->reject(head_.store().fenced() ? replaced_head(head_.store()) : kj_exception(*error));
    return;
  }
  ask.at_once(answer);
  ask.fulfiller->fulfill(kj::heap<Answer>(kj::mv(answer)));
}

void PendingRequests::refuse(Reply reply, const Error& error) {
  if (const auto* opened = std::get_if<JobOpened>(&reply.answer)) {
    if (opened->returned)
      head_.apply_later(JobReturnFailed{opened->job});
    else
      head_.apply_later(JobEnd{0, opened->job, "it could not be recorded"});
  } else if (const auto* joined = std::get_if<NodeJoined>(&reply.answer)) {
    if (joined->returned)
      head_.apply_later(NodeReturnFailed{joined->node});
    else
      head_.apply_later(NodeLost{joined->node, "it could not be recorded"});
  }
  answer(reply.request, error);
}

}  // namespace troupe::gcs
