#include "gcs/head/head_server.h"

#include <chrono>

#include "core/base/log.h"
#include "gcs/head/head_state.h"
#include "gcs/head/restored_state.h"
#include "gcs/head/servants.h"

namespace troupe::gcs {

HeadServer::HeadServer(kj::Timer& timer, Store& store, Options options) {
  if (!options.now) {
    // A clock that is set moves no deadline: the time of day when the head began, and what has passed since.
    auto ms = [](auto time) { return std::chrono::duration_cast<std::chrono::milliseconds>(time).count(); };
    auto began = std::chrono::system_clock::now().time_since_epoch();
    options.now = [ms, began, since = std::chrono::steady_clock::now()] {
      return static_cast<Time>(ms(began + (std::chrono::steady_clock::now() - since)));
    };
  }
  if (options.fleet) options.core.types = options.fleet->types;
  state_ = std::make_shared<HeadState>(timer, store, std::move(options));
}

HeadServer::~HeadServer() noexcept(false) { state_->close(); }

kj::Promise<void> HeadServer::start() {
  return state_->start().then([this] {
    if (state_->access().users().count_active() > 0 && !state_->options().requires_tls)
      log(Level::warning,
          "the cluster has users, and its connections are not encrypted; start the head with --tls");
    return adopt_restored_state(*state_);
  });
}

wire::Head::Client HeadServer::bootstrap(const PeerIdentity& peer) {
  return kj::heap<HeadServant>(state_, peer);
}

bool HeadServer::admits(const std::string& claim) const {
  return state_->access().identify(claim).has_value();
}

void HeadServer::begin_fleet() {
  if (Fleet* fleet = state_->fleet()) fleet->begin();
}

kj::Promise<void> HeadServer::shutdown_requested() { return state_->end().reached(); }

void HeadServer::shut_down(const std::string& cause) {
  state_->access().audit({Role::administrator, ""}, {"shut down", "cluster", "not by a request: " + cause});
  state_->end().with_cluster(false);
}

bool HeadServer::leaves() const { return state_->end().is_alone(); }

void HeadServer::set_address(std::string address) { state_->set_address(std::move(address)); }

const ControlStore& HeadServer::core() const { return state_->core(); }

const Damage& HeadServer::damage() const { return state_->damage(); }

}  // namespace troupe::gcs
