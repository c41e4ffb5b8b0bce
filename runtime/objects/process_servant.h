// The servers of the object store: wire::ObjectStore for an attached process, wire::OtherStore for the store
// of another node and for the `troupe` command.
//
// Owner: the connection. Thread: the control thread. They look at the store through a weak pointer.
#pragma once

#include <memory>

#include "core/protocol/blobs.capnp.h"
#include "core/protocol/objects.capnp.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/remote_servant.h"

namespace troupe {

class ProcessServant final : public wire::ObjectStore::Server {
 public:
  ProcessServant(std::weak_ptr<ObjectState> state, std::uint64_t connection)
      : state_(std::move(state)), connection_(connection) {}
  kj::Promise<void> attach(AttachContext context) override;
  kj::Promise<void> update(UpdateContext context) override;
  kj::Promise<void> lease(LeaseContext context) override;
  kj::Promise<void> create(CreateContext context) override;
  kj::Promise<void> get(GetContext context) override;
  kj::Promise<void> cancel(CancelContext context) override;
  kj::Promise<void> prepareTask(PrepareTaskContext context) override;
  kj::Promise<void> readRanges(ReadRangesContext context) override;
  StoreCore::Process process() const { return process_; }

 private:
  std::weak_ptr<ObjectState> state_;
  std::uint64_t connection_;
  StoreCore::Process process_ = 0;
};

class OtherStoreServant final : public wire::NodeDoor::Server {
 public:
  OtherStoreServant(std::weak_ptr<ObjectState> state, StorePeer peer,
                    std::weak_ptr<RemoteStoreDoor::ConnectionSlot> connection)
      : state_(std::move(state)), peer_(peer), door_(state_, std::move(connection)) {}
  ~OtherStoreServant() noexcept(false);
  // Refuses every request that the peer is not explicitly allowed to make.
  DispatchCallResult dispatchCall(std::uint64_t interface, std::uint16_t method,
                                  capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer> context) override;
  kj::Promise<void> blobs(BlobsContext context) override;
  kj::Promise<void> hello(HelloContext context) override;
  kj::Promise<void> borrow(BorrowContext context) override;
  kj::Promise<void> give(GiveContext context) override;
  kj::Promise<void> claimed(ClaimedContext context) override;
  kj::Promise<void> memory(MemoryContext context) override;
  kj::Promise<void> list(ListContext context) override;
  kj::Promise<void> source(SourceContext context) override;
  kj::Promise<void> fetched(FetchedContext context) override;
  kj::Promise<void> vacate(VacateContext context) override;
  kj::Promise<void> fetchSmall(FetchSmallContext context) override;
  kj::Promise<void> readRanges(ReadRangesContext context) override;
  kj::Promise<void> inherited(InheritedContext context) override;
  kj::Promise<void> users(UsersContext context) override;
  kj::Promise<void> keep(KeepContext context) override;
  kj::Promise<void> home(HomeContext context) override;

 private:
  kj::Promise<void> lend(BorrowContext context, int tries);
  kj::Promise<void> source(SourceContext context, int tries);
  std::weak_ptr<ObjectState> state_;
  StorePeer peer_;
  RemoteStoreDoor door_;
  NodeId from_;
};

}  // namespace troupe
