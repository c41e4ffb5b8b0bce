// A head that only opens jobs, takes nodes in and says that it lives; or hangs, its connections open; or is
// not sure that it is the head.
//
// Owner: a test. Thread: the simulation's.
#pragma once

#include <capnp/rpc-twoparty.h>

#include <memory>
#include <vector>

#include "core/control/kj_error.h"
#include "core/control/release_wire.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"

namespace troupe::sim {

class FakeHead final : public wire::Head::Server {
 public:
  explicit FakeHead(bool hangs) : hangs_(hangs) {}

  kj::Promise<void> openJob(OpenJobContext context) override {
    ++asked;
    if (hangs_) return kj::NEVER_DONE;
    write_current_release(context.getResults().initRelease());
    context.getResults().setJob(1);
    context.getResults().setProcess(7);
    context.getResults().setSession(kj::heap<Session>());
    return kj::READY_NOW;
  }
  kj::Promise<void> join(JoinContext context) override {
    ++asked;
    if (hangs_) return kj::NEVER_DONE;
    agent = context.getParams().getAgent();
    context.getResults().setNode(node);
    context.getResults().setName("n1");
    write_current_release(context.getResults().initRelease());
    context.getResults().setMembership(kj::heap<Membership>(sure_, number));
    return kj::READY_NOW;
  }
  kj::Promise<void> alive(AliveContext context) override {
    if (hangs_) return kj::NEVER_DONE;
    context.getResults().setSure(sure());
    context.getResults().setHead(number);
    return kj::READY_NOW;
  }
  void is_sure(bool sure) { *sure_ = sure; }
  bool sure() const { return *sure_; }

  int asked = 0;  // to open a job or to take a node in
  std::uint64_t node = 1;
  std::uint64_t number = 0;              // what it says of itself
  kj::Maybe<wire::Agent::Client> agent;  // of the node that was taken in

 private:
  class Session final : public wire::Session::Server {};
  class Membership final : public wire::Membership::Server {
   public:
    Membership(std::shared_ptr<bool> sure, std::uint64_t head) : sure_(std::move(sure)), head_(head) {}
    kj::Promise<void> heartbeat(HeartbeatContext context) override {
      context.getResults().setSure(*sure_);
      context.getResults().setHead(head_);
      return kj::READY_NOW;
    }

   private:
    std::shared_ptr<bool> sure_;
    std::uint64_t head_;
  };
  bool hangs_;
  std::shared_ptr<bool> sure_ = std::make_shared<bool>(true);
};

class FakeHeads {
 public:
  // The head that connections reach from now on. It lives until dies().
  FakeHead& serves(bool hangs = false) {
    auto served = kj::heap<FakeHead>(hangs);
    FakeHead& head = *served;
    servers_.push_back(kj::heap<capnp::TwoPartyServer>(kj::mv(served)));
    head.number = servers_.size();
    return head;
  }
  void dies() { servers_.back() = nullptr; }  // the last one
  kj::Promise<kj::Own<RpcConnection>> connect() {
    if (servers_.empty() || servers_.back().get() == nullptr) {
      return kj_exception(Error(ErrorKind::unavailable, "no head can be reached"));
    }
    auto pipe = kj::newTwoWayPipe();
    servers_.back()->accept(kj::mv(pipe.ends[1]));
    return kj::heap<RpcConnection>(kj::mv(pipe.ends[0]), nullptr, false);
  }
  void end() { servers_.clear(); }

 private:
  std::vector<kj::Own<capnp::TwoPartyServer>> servers_;
};

}  // namespace troupe::sim
