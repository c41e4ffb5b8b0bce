// The object stores of users on one node. A process can read all of the memory of the store to which it
// attaches, so each user has a separate store, which is created on first use.
//
// Owner: ObjectService. Thread: the control thread. A connection that cannot be served is closed.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "core/cluster/vacancy.h"
#include "runtime/objects/object_state.h"

namespace troupe {

class UserStores : public std::enable_shared_from_this<UserStores> {
 public:
  // `options` are those of the cluster token's store. Its limits apply to each user.
  UserStores(ControlLoop& loop, ObjectServiceOptions options) : loop_(loop), options_(std::move(options)) {}
  ~UserStores() noexcept(false) = default;

  Result<void> start();  // Listens for processes.
  void named(NodeId node, const std::string& name);
  void joined(wire::Membership::Client membership);
  void head_lost();

  static bool admits_peer(const std::string& claim);
  void accept_peer(kj::Own<SocketStream> stream);

  void add_usage(wire::ObjectMemory::Builder to) const;
  kj::Promise<Vacancy> vacate(bool despite_holders);

 private:
  // Calls `serve` with the store of the stream's user if the head confirms the token. If the user may not run
  // programs, it calls `serve_viewer` instead, which may be empty.
  using Serve = std::function<void(ObjectState&, kj::Own<SocketStream>)>;
  void confirm(kj::Own<SocketStream> stream, const Serve& serve, const Serve& serve_viewer = nullptr);
  void serve_with_store(kj::Own<SocketStream> stream, const Serve& serve);
  Result<std::shared_ptr<ObjectState>> store_of(const std::string& user);
  kj::Promise<void> release_unused_memory();

  ControlLoop& loop_;
  ObjectServiceOptions options_;
  NodeId node_;
  kj::Maybe<wire::Membership::Client> membership_;
  std::map<std::string, std::shared_ptr<ObjectState>> stores_;
  std::unique_ptr<Acceptor> processes_;
  kj::Promise<void> releasing_ = nullptr;
};

}  // namespace troupe
