#include "runtime/call/behalf.h"

#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/lane/user_code_scope.h"

namespace troupe {

Behalf::Behalf() {
  const Current& now = current();
  if (now.cell == nullptr) return;
  Inside inside;
  life_ = now.cell->life();
  call_ = now.call;
  if (now.call != nullptr) turn_ = now.call->turn;
}

Acting::Acting(const Behalf& whose, CallState& result) : before_(current()) {
  if (whose.life_) cell_ = *whose.life_;
  may_run_ = !whose.life_ || cell_ != nullptr;
  if (cell_ != nullptr) cell_->enter();
  current() = {cell_, cell_ == nullptr ? nullptr : cell_->find_running(whose.call_, whose.turn_), &result};
}

Acting::~Acting() {
  current() = before_;
  if (cell_ != nullptr) cell_->leave();
}

}  // namespace troupe
