#include "runtime/objects/object_service.h"

#include "runtime/objects/object_state.h"
#include "runtime/objects/user_stores.h"

namespace troupe {

ObjectService::ObjectService(ControlLoop& loop, ObjectServiceOptions options)
    : state_(std::make_shared<ObjectState>(loop, options)) {
  if (options.users_socket.empty()) return;
  users_ = std::make_shared<UserStores>(loop, std::move(options));
  state_->serve_users(users_);
}
ObjectService::~ObjectService() noexcept(false) = default;

Result<void> ObjectService::start() {
  Result<void> started = state_->start();
  return started && users_ ? users_->start() : std::move(started);
}

const std::string& ObjectService::path() const { return state_->path(); }
std::uint16_t ObjectService::port() const { return state_->port(); }

void ObjectService::named(NodeId node, const std::string& name) {
  state_->named(node, name);
  if (users_) users_->named(node, name);
}

void ObjectService::joined(wire::Membership::Client membership) {
  if (users_) users_->joined(membership);
  state_->joined(kj::mv(membership));
}

void ObjectService::head_lost() {
  state_->head_lost();
  if (users_) users_->head_lost();
}

void ObjectService::fill(wire::ObjectMemory::Builder to) const { state_->fill(to); }
ObjectHost& ObjectService::host() { return *state_; }

}  // namespace troupe
