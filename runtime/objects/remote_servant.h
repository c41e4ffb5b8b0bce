// Serves a driver on another machine, which the store treats as one of its own processes.
// docs/design/objects.md explains the design, and remote_store.h is the driver's side.
//
// Owner: the connection. Thread: the control thread. Requests fail with `unavailable` when the store has shut
// down, and with `invalid_argument` if they name memory that is not the driver's.
#pragma once

#include <cstdint>
#include <memory>

#include "core/control/rpc.h"
#include "core/protocol/remote_store.capnp.h"

namespace troupe {

class ObjectState;

class RemoteStoreDoor final : public wire::RemoteStoreDoor::Server {
 public:
  // The store takes the connection from its slot when the driver enters.
  using ConnectionSlot = kj::Own<RpcConnection>;
  RemoteStoreDoor(std::weak_ptr<ObjectState> state, std::weak_ptr<ConnectionSlot> connection)
      : state_(std::move(state)), connection_(std::move(connection)) {}

  kj::Promise<void> enter(EnterContext context) override;

 private:
  std::weak_ptr<ObjectState> state_;
  std::weak_ptr<ConnectionSlot> connection_;
};

}  // namespace troupe
