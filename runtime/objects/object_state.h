// The working state of a node's object store, shared by the parts of ObjectService: the servants of attached
// processes (process_servant.h), the way to other nodes (other_stores.h), the host of the puller.
//
// Owner: ObjectService; servants and tasks look at it through weak pointers. Thread: the control thread.
#pragma once

#include <kj/async.h>

#include <asio/posix/stream_descriptor.hpp>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>

#include "core/control/rpc.h"
#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_puller.h"
#include "runtime/objects/object_service.h"
#include "runtime/objects/object_table.h"
#include "runtime/objects/other_stores.h"
#include "runtime/objects/ownership_transfer.h"
#include "runtime/objects/populate.h"
#include "runtime/objects/small_fetches.h"
#include "runtime/objects/spill_disk.h"
#include "runtime/objects/store_core.h"
#include "runtime/objects/task_arguments.h"

namespace troupe {

// Who is at the other end of a TCP connection.
enum class StorePeer : std::uint8_t {
  cluster,     // It has the cluster token.
  user_store,  // The same user's store on another node.
  driver,      // The store's user, who may run programs. It may list the objects and attach remotely.
  observer     // A command of the store's user, which may only list the objects.
};

class ObjectState final : public ObjectHost, public std::enable_shared_from_this<ObjectState> {
 public:
  static constexpr auto kTick = 50 * kj::MILLISECONDS;
  // A copy of a remote object is made within this time, or the readers are told that it is not.
  static constexpr StoreCore::Now kReserve = 30'000;

  ObjectState(ControlLoop& loop, ObjectServiceOptions options);
  ~ObjectState() noexcept(false);

  Result<void> start();
  void named(NodeId node, const std::string& name);
  void joined(wire::Membership::Client membership);
  void head_lost() { membership_ = nullptr; }
  void lost_node(NodeId node);  // for good

  // The streams are authenticated.
  void accept(kj::Own<SocketStream> stream);
  void accept_peer(kj::Own<SocketStream> stream, StorePeer peer);
  // Takes the connection of a driver on another machine, and returns its number for attach().
  std::uint64_t accept_driver(kj::Own<RpcConnection> connection);
  // A local process seals its blank in the shared table itself.
  void seal_for_driver(std::uint32_t slot, const ObjectId& id, std::uint64_t size) {
    table_->seal(slot, id, size);
  }
  // The store of the cluster token passes the peers of users on, and includes their stores in its answers.
  void serve_users(std::weak_ptr<UserStores> users) { users_ = std::move(users); }
  kj::Promise<Vacancy> vacate(bool despite_holders);  // As in wire::OtherStore.
  void release_memory_if_unused();

  // ---- what happens ----
  template <class F>  // f(core, now, actions), then what follows from it
  void decide(F f) {
    StoreCore::Actions out;
    f(*core_, now(), out);
    perform(std::move(out));
    if (core_->restless() && !std::exchange(ticking_, true)) loop_.spawn("object store", tick());
  }
  StoreCore& core() { return *core_; }
  StoreCore::Now now() const;
  // Until the creator of an object has told of it, or so long.
  kj::Promise<void> until_told_of(const ObjectId& id, kj::Duration limit);
  void told_of(const ObjectId& id);

  // An attached process.
  struct Client {
    std::uint32_t page = 0;
    std::int32_t pid = 0;
    UniqueFd process;  // tells its end
    kj::Maybe<wire::ObjectClient::Client> told;
    kj::Own<RpcConnection> connection;
    std::map<StoreCore::Ticket, kj::Own<kj::PromiseFulfiller<StoreCore::Blank>>> creating;
    std::map<StoreCore::Ticket, kj::Own<kj::PromiseFulfiller<StoreCore::Found>>> getting;
  };
  Client* client(StoreCore::Process process);
  // Numbers the process at the other end of that connection; rejected when there are too many.
  StoreCore::Process attach(std::uint64_t connection, wire::ObjectStore::AttachParams::Reader params,
                            wire::ObjectStore::AttachResults::Builder results);

  void fill(wire::ObjectMemory::Builder to) const;
  void describe_users(wire::OtherStore::UsersResults::Builder to);
  const std::string& name() const { return name_; }
  const ObjectServiceOptions& options() const { return options_; }
  OtherStores& peers() { return peers_; }
  OwnershipTransfer& succession() { return *succession_; }
  TaskArguments& task_arguments() { return *task_arguments_; }
  std::shared_ptr<const void> memory() const { return table_; }  // keeps it mapped
  // Pinned, from wherever it is; nothing: the store ends.
  kj::Promise<std::optional<Region>> read(const ObjectId& id, StoreCore::Now patience = kReserve);
  // The same for several objects, without a region for those that fail. It must not be canceled.
  using Regions = kj::Array<std::optional<Region>>;
  kj::Promise<Regions> read_all(const std::vector<ObjectId>& ids);
  bool is_on_disk(const ObjectId& id) const;  // It has a complete file, and no copy in memory.
  Region place_at(std::uint64_t offset, std::uint64_t size);  // It pins nothing.
  SpillDisk& disk() { return disk_; }
  std::byte* address_of(const Region& region) const;  // Only for system calls; see overflow_file.h.
  kj::Promise<std::vector<StoreNode>> live_nodes();   // Rejected while no head answers.
  ObjectPuller* puller() { return puller_.get(); }
  const std::string& path() const { return options_.socket; }
  std::uint16_t port() const { return port_; }

  // ---- ObjectHost ----
  NodeId node() const override { return core_->node(); }
  kj::Promise<Region> reserve(const ObjectId& id, std::uint64_t size) override;
  void sealed(const ObjectId& id) override;
  void aborted(const ObjectId& id, const Error& why) override;
  kj::Promise<std::optional<Region>> pin_copy(const ObjectId& id) override;
  std::optional<std::uint64_t> size_of(const ObjectId& id) const override;
  kj::Promise<ObjectSource> ask_source(const ObjectId& id, const ObjectAsker& self) override;
  void tell_fetched(const ObjectId& id, bool whole) override;
  kj::Promise<std::optional<StoreNode>> find_node(NodeId node) override;

 private:
  struct Coming {  // a copy that is being made
    kj::Own<kj::PromiseFulfiller<Region>> reserving;
    std::optional<Region> place;
  };
  struct Waiting {  // a connection whose process has not said its first word
    kj::Own<RpcConnection> connection;
    std::int32_t pid = 0;
    UniqueFd process;
    SocketStream* stream = nullptr;  // The connection owns it. It is null for a remote driver.
  };

  Result<void> listen();
  Result<std::unique_ptr<ObjectTable>> create_table();
  void connection_ended(std::uint64_t connection);
  void end_process(StoreCore::Process process);
  void leave_page(std::uint32_t page, std::int32_t pid, UniqueFd process);
  void free_page(std::uint32_t page);
  void look_at_left_pages(bool all);
  void perform(StoreCore::Actions actions);
  void perform_one(StoreCore::Action& action);
  void tell_gone(StoreCore::Process process, const std::vector<ObjectId>& ids);
  kj::Promise<void> tick();
  void reset();

  ControlLoop& loop_;
  ObjectServiceOptions options_;
  std::string name_;
  std::uint16_t port_ = 0;
  std::weak_ptr<UserStores> users_;
  std::shared_ptr<ObjectTable> table_;  // with whoever uses its memory
  std::unique_ptr<StoreCore> core_;
  SpillDisk disk_;
  OtherStores peers_;
  std::unique_ptr<ObjectPuller> puller_;
  kj::Own<OwnershipTransfer> succession_;
  kj::Own<SmallFetches> small_fetches_;
  std::unique_ptr<TaskArguments> task_arguments_;
  std::unique_ptr<Populate> populate_;
  std::unique_ptr<Acceptor> processes_, others_;
  std::map<std::uint64_t, Waiting> connections_;
  std::uint64_t connection_ = 0;
  std::map<std::uint64_t, StoreCore::Process> process_of_;
  std::map<StoreCore::Process, Client> clients_;
  std::vector<std::uint32_t> free_pages_;
  struct Leaving {
    std::int32_t pid = 0;
    std::unique_ptr<asio::posix::stream_descriptor> end;  // of the process; null: nobody tells
  };
  std::map<std::uint32_t, Leaving> leaving_;  // by page
  std::unordered_map<ObjectId, Coming> coming_;
  std::multimap<ObjectId, kj::Own<kj::PromiseFulfiller<void>>> expected_;
  kj::Maybe<wire::Membership::Client> membership_;
  // The agent itself, as a reader of its own store: page 0.
  StoreCore::Process self_ = 0;
  std::uint64_t ticket_ = 0;
  bool ticking_ = false;                                       // something waits for time to pass
  std::unordered_map<std::uint32_t, std::uint32_t> own_pins_;  // by slot
  std::map<StoreCore::Ticket, kj::Own<kj::PromiseFulfiller<StoreCore::Found>>> own_gets_;
  std::shared_ptr<int> alive_ = std::make_shared<int>();
};

}  // namespace troupe
