#include "actors/jobs/output_relay.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "troupe/errors.h"

namespace troupe::jobs {

OutputRelay::OutputRelay(Handle<JobKeeper> keeper, std::uint64_t job)
    : keeper_(std::move(keeper)), job_(job) {
  if (const char* process = std::getenv("TROUPE_PROCESS")) process_ = std::strtoull(process, nullptr, 10);
}

void OutputRelay::add(std::string_view text) {
  untold_ += text;
  end_ += text.size();
  if (untold_.size() > 2 * JobOutputs::kEach) keep_last(untold_, JobOutputs::kEach);
}

void OutputRelay::look() {
  if (told_.valid()) {
    if (!told_.ready()) return;
    try {
      std::exchange(told_, {}).get();
      untold_.erase(0, untold_.size() - std::min<std::size_t>(untold_.size(), end_ - sent_));
    } catch (const Failure&) {
      return;  // the head begins anew
    }
  }
  if (std::chrono::steady_clock::now() >= next_) flush();
}

void OutputRelay::flush() {
  constexpr std::size_t kEachSecond = 4096;  // bytes: all of them go through the head's store
  if (untold_.empty()) return;
  keep_last(untold_, JobOutputs::kEach);
  sent_ = end_;
  told_ = keeper_.call<&JobKeeper::wrote>(job_, process_, end_, untold_);
  next_ = std::chrono::steady_clock::now() + std::chrono::seconds(1 + untold_.size() / kEachSecond);
}

}  // namespace troupe::jobs
