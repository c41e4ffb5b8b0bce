#include "actors/sweep/trial/link.h"

#include <algorithm>

#include "troupe/detail/keep_resources.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

constexpr std::chrono::milliseconds kOften{100}, kHeartbeat{500};
constexpr std::size_t kMaxBufferedReports = 1000, kMaxNotices = 16;

}  // namespace

Answer Link::send() {
  troupe::detail::KeepResources keep;
  Message message = std::exchange(message_, {});
  message_.worker = message.worker;
  message_.trial = message.trial;
  message_.attempt = message.attempt;
  sent_ = std::chrono::steady_clock::now();
  is_broken_ = true;
  Answer answer;
  try {
    answer = controller_.call<&SweepController::handle_message>(message).get();
  } catch (const Cancelled&) {
    // An interruption of the sweep cancels only one wait. The trial's result must still be reported.
    message.wants_next = false;
    answer = controller_.call<&SweepController::handle_message>(message).get();
  }
  is_broken_ = false;
  return answer;
}

Assignment Link::next() {
  message_.wants_next = true;
  Assignment next = send().next;
  message_.trial = next.trial;
  message_.attempt = next.attempt;
  directive_ = {};
  return next;
}

void Link::report(Report report) {
  message_.reports.push_back(std::move(report));
  if (judged_ || directive_.kind != Directive::Kind::proceed ||
      message_.reports.size() >= kMaxBufferedReports) {
    directive_ = send().directive;
  } else {
    flush();
  }
}

void Link::notice(std::string text) {
  auto& notices = message_.notices;
  if (notices.size() < kMaxNotices && std::find(notices.begin(), notices.end(), text) == notices.end())
    notices.push_back(std::move(text));
}

// A trial that is finishing does not ask: if it was paused, its next attempt may already have been assigned.
void Link::flush() {
  auto silence = std::chrono::steady_clock::now() - sent_;
  bool asks = directive_.kind == Directive::Kind::proceed && silence >= kHeartbeat;
  if (asks || (!message_.reports.empty() && silence >= kOften)) directive_ = send().directive;
}

// The result is sent together with the request for the next trial.
void Link::ended(Ending ending, std::string note) {
  message_.ended = true;
  message_.ending = ending;
  message_.note = std::move(note);
}

void Link::close() { (void)send(); }

}  // namespace troupe::sweep
