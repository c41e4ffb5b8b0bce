#include "runtime/process/inspection.h"

#include <algorithm>

#include "core/control/kj_error.h"
#include "core/os/signals.h"
#include "runtime/process/group_member.h"
#include "runtime/process/thread_stacks.h"
#include "runtime/worker/interpreter.h"

namespace troupe {

// The result is polled, because the event loop may end before the thread does.
kj::Promise<std::string> Inspection::await(kj::Timer& timer, const std::shared_ptr<Capture>& capture) {
  if (capture->is_done) return std::string(capture->text);
  return timer.afterDelay(5 * kj::MILLISECONDS).then([&timer, capture] { return await(timer, capture); });
}

kj::Promise<std::string> Inspection::capture(kj::Duration max_age) {
  if (!latest_ || (latest_->is_done && timer_.now() - started_ >= max_age)) {
    latest_ = std::make_shared<Capture>();
    started_ = timer_.now();
    thread_without_signals([capture = latest_] {
      if (interpreter() != nullptr && interpreter()->describe_stacks != nullptr)
        capture->text = interpreter()->describe_stacks();
      capture->text += describe_thread_stacks();
      capture->is_done = true;
    }).detach();
  }
  return await(timer_, latest_);
}

kj::Promise<std::string> Inspection::stacks() { return capture(0 * kj::SECONDS); }

kj::Promise<std::string> Inspection::flight_record(std::uint64_t group, ActorId actor) {
  constexpr std::size_t kMaxStackBytes = 6000;
  constexpr auto kStackTimeout = 1100 * kj::MILLISECONDS;  // The head waits for 1.5 s.
  std::optional<RankReport> report = GroupMember::report_of(group, actor);
  if (!report) return kj_exception(Error(ErrorKind::not_found, "the actor is not in that group"));
  if (std::ranges::any_of(report->records,
                          [](const OpRecord& record) { return record.state == OpState::started; }))
    return encode_report(*report);
  auto late = timer_.afterDelay(kStackTimeout).then([actor] {
    return "it was not ready in time; see `troupe stack " + to_string(actor) + "`\n";
  });
  return capture(2 * kj::SECONDS)
      .exclusiveJoin(kj::mv(late))
      .then([report = std::move(*report)](const std::string& text) mutable {
        report.note = text.size() <= kMaxStackBytes
                          ? text
                          : text.substr(0, text.rfind('\n', kMaxStackBytes)) + "\n  ...\n";
        return encode_report(report);
      });
}

}  // namespace troupe
