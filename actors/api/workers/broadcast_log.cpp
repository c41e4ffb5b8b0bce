#include "actors/api/workers/broadcast_log.h"

#include <algorithm>

namespace troupe::detail {

void BroadcastLog::update() {
  if (check_results()) drop_earlier_calls();
}

// Returns whether another broadcast has succeeded on an actor. Its results are then cleared.
bool BroadcastLog::check_results() {
  bool has_new_success = false;
  for (auto call = calls_.begin(); call != calls_.end();) {
    auto has = [&](CallState::Status status) {
      return std::ranges::any_of(call->results,
                                 [&](const auto& result) { return result->status() == status; });
    };
    if (has(CallState::kValue)) {
      call->results.clear();
      has_new_success = true;
    }
    call = has(CallState::kFailed) && !has(CallState::kPending) ? calls_.erase(call) : std::next(call);
  }
  return has_new_success;
}

void BroadcastLog::drop_earlier_calls() {
  std::map<std::uint16_t, bool> is_replaced;  // It has the methods with a later successful broadcast.
  std::size_t earlier_calls = 0;
  std::size_t earlier_bytes = 0;
  for (auto next = calls_.end(); next != calls_.begin();) {
    auto call = std::prev(next);
    auto later = is_replaced.find(call->method);
    bool is_kept = later == is_replaced.end();
    if (!is_kept && !later->second) {
      earlier_bytes += call->arguments.size();
      is_kept = ++earlier_calls <= kMaxEarlierCalls && earlier_bytes <= kMaxEarlierBytes &&
                !call->arguments.has_attachments();
      if (!is_kept) ++dropped_[call->method];
    }
    if (call->results.empty()) {
      if (call->replaces_earlier && later == is_replaced.end()) dropped_.erase(call->method);
      is_replaced[call->method] |= call->replaces_earlier;
    }
    next = is_kept ? call : calls_.erase(call);
  }
}

}  // namespace troupe::detail
