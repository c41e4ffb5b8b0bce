#include "runtime/process/graceful_shutdown.h"

namespace troupe {

void GracefulShutdown::Part::begin() {
  int state = kWaits;
  state_.compare_exchange_strong(state, kEnds);
}

// The last part leaves on a lane, but the control thread must release the shared state.
bool GracefulShutdown::Part::leave(int from) {
  if (!state_.compare_exchange_strong(from, kGone)) return false;
  GracefulShutdown::leave(std::move(shutdown_));
  return true;
}

std::shared_ptr<GracefulShutdown::Part> GracefulShutdown::add() {
  auto part = std::make_shared<Part>(shared_from_this());
  if (parts_.size() == parts_.capacity()) {
    std::erase_if(parts_, [](const auto& one) { return one.expired(); });
    parts_.reserve(2 * parts_.size());
  }
  parts_.push_back(part);
  ++left_;
  return part;
}

kj::Promise<void> GracefulShutdown::done() {
  auto paf = kj::newPromiseAndFulfiller<void>();
  on_done_ = kj::mv(paf.fulfiller);
  loop_.spawn("waiting for actors to exit",
              loop_.timer().afterDelay(kTimeout).then([self = shared_from_this()] {
                for (auto& weak : self->parts_) {
                  auto part = weak.lock();
                  if (part && part->leave(Part::kWaits)) self->has_timed_out_ = true;
                }
              }));
  leave(shared_from_this());
  return kj::mv(paf.promise);
}

void GracefulShutdown::detach() {
  std::lock_guard lock(mutex_);
  is_detached_ = true;
  on_done_ = nullptr;
}

void GracefulShutdown::leave(std::shared_ptr<GracefulShutdown> shutdown) {
  GracefulShutdown& self = *shutdown;
  std::shared_ptr<GracefulShutdown> keep = shutdown;
  std::lock_guard lock(self.mutex_);
  if (self.is_detached_) return;
  bool last = --self.left_ == 0;
  self.loop_.post([shutdown = std::move(shutdown), last] {
    if (last && shutdown->on_done_.get() != nullptr) shutdown->on_done_->fulfill();
  });
}

}  // namespace troupe
