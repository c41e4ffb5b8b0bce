#include "runtime/process/graceful_shutdown.h"

namespace troupe {

void Farewell::Part::begin() {
  int state = kWaits;
  state_.compare_exchange_strong(state, kEnds);
}

// The last to leave is on a lane: what is left of the whole belongs to the control thread.
void Farewell::Part::leave(int from) {
  if (state_.compare_exchange_strong(from, kGone)) Farewell::leave(std::move(whole_));
}

std::shared_ptr<Farewell::Part> Farewell::add() {
  auto part = std::make_shared<Part>(shared_from_this());
  if (parts_.size() == parts_.capacity()) {
    std::erase_if(parts_, [](const auto& one) { return one.expired(); });
    parts_.reserve(2 * parts_.size());
  }
  parts_.push_back(part);
  ++left_;
  return part;
}

kj::Promise<void> Farewell::done() {
  auto paf = kj::newPromiseAndFulfiller<void>();
  tell_ = kj::mv(paf.fulfiller);
  loop_.spawn("waiting for actors to exit",
              loop_.timer().afterDelay(kPatience).then([self = shared_from_this()] {
                for (auto& weak : self->parts_) {
                  auto part = weak.lock();
                  if (part) part->leave(Part::kWaits);
                }
              }));
  leave(shared_from_this());
  return kj::mv(paf.promise);
}

void Farewell::detach() {
  std::lock_guard lock(mutex_);
  is_detached_ = true;
  tell_ = nullptr;
}

void Farewell::leave(std::shared_ptr<Farewell> whole) {
  Farewell& self = *whole;
  std::shared_ptr<Farewell> keep = whole;
  std::lock_guard lock(self.mutex_);
  if (self.is_detached_) return;
  bool last = --self.left_ == 0;
  self.loop_.post([whole = std::move(whole), last] {
    if (last && whole->tell_.get() != nullptr) whole->tell_->fulfill();
  });
}

}  // namespace troupe
