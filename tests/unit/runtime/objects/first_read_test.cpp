// Two stores on one loop. The first read of a remote object waits no longer than necessary.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "runtime/objects/object_state.h"
#include "runtime/objects/transfer/transfer.h"

namespace troupe {
namespace {

class FirstRead : public testing::Test {
 protected:
  struct Membership final : wire::Membership::Server {
    explicit Membership(FirstRead& t) : test(t) {}
    kj::Promise<void> nodes(NodesContext context) override {
      auto list = context.getResults().initNodes(2);
      for (unsigned i = 0; i < 2; ++i) {
        list[i].setNode(i + 1);
        list[i].setAddress("127.0.0.1");
        list[i].setObjectsPort(test.stores[i]->port());
      }
      return kj::READY_NOW;
    }
    FirstRead& test;
  };

  FirstRead() {
    std::string name = testing::TempDir() + "troupe_objects_XXXXXX";
    directory = ::mkdtemp(name.data());
    for (std::uint64_t node : {1, 2}) {
      ObjectServiceOptions options(token);
      options.memory = 1 << 20;
      options.folder = directory + "/" + std::to_string(node);
      options.socket = directory + "/s" + std::to_string(node);
      options.host = "127.0.0.1";
      options.populate = 0;
      options.puller = [this](ObjectHost& host) { return Transfer::create(loop, host, token, "127.0.0.1"); };
      stores.push_back(std::make_shared<ObjectState>(loop, std::move(options)));
      auto started = stores.back()->start();
      if (!started) throw std::runtime_error(started.error().message);
    }
    for (std::uint64_t node : {1, 2}) {
      stores[node - 1]->named({node}, "n");
      stores[node - 1]->joined(kj::heap<Membership>(*this));
    }
    creator = stores[0]->core().attach(1, 0);
  }
  ~FirstRead() noexcept override {
    stores.clear();
    std::filesystem::remove_all(directory);
  }

  ObjectId next() { return {stores[0]->core().cluster(), {1}, object_number(creator, ++count)}; }
  void create(const ObjectId& id) {
    auto blank = stores[0]->core().lease(creator, 4096, 1).at(0);
    stores[0]->decide([&](StoreCore& core, StoreCore::Now now, StoreCore::Actions& out) {
      core.created(creator, id, blank.slot, 1000, false, now, out);
    });
    stores[0]->told_of(id);
  }

  ControlLoop loop;
  Token token = *Token::random();
  std::string directory;
  std::vector<std::shared_ptr<ObjectState>> stores;
  StoreCore::Process creator = 0;
  std::uint64_t count = 0;
};

TEST_F(FirstRead, TheFirstRequestToAnOwnerWaitsForTheConnection) {
  ObjectId id = next();
  create(id);
  auto source = stores[1]->ask_source(id, {{2}, "127.0.0.1", 1, {}}).wait(loop.scope());
  EXPECT_EQ(source.node, NodeId{1});
  EXPECT_EQ(source.size, 1000u);
}

TEST_F(FirstRead, ARequestWaitsForTheCreatorsMessage) {
  ObjectId id = next();
  auto source = stores[1]->ask_source(id, {{2}, "127.0.0.1", 1, {}});
  EXPECT_FALSE(source.poll(loop.scope()));
  auto told = stores[0]->until_told_of(id, 1 * kj::HOURS);
  create(id);
  told.wait(loop.scope());
  EXPECT_EQ(source.wait(loop.scope()).size, 1000u);
}

}  // namespace
}  // namespace troupe
