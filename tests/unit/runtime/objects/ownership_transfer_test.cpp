// Real stores on one loop, which leave one after another.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "core/control/kj_error.h"
#include "runtime/objects/object_state.h"
#include "runtime/objects/transfer/transfer.h"

namespace troupe {
namespace {

class OwnershipTransferTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kSize = 100'000, kWithoutDisk = 5;
  static constexpr StoreCore::Process kHolder = 2;  // The client process of each store.

  struct Nodes final : wire::Membership::Server {
    explicit Nodes(OwnershipTransferTest& t) : test(t) {}
    kj::Promise<void> nodes(NodesContext context) override {
      auto list = context.getResults().initNodes(static_cast<unsigned>(test.stores.size()));
      unsigned i = 0;
      for (const auto& [node, store] : test.stores) {
        list[i].setNode(node);
        list[i].setAddress("127.0.0.1");
        list[i++].setObjectsPort(store->port());
      }
      return kj::READY_NOW;
    }
    OwnershipTransferTest& test;
  };

  void SetUp() override {
    ASSERT_NE(::mkdtemp(directory.data()), nullptr);
    for (std::uint64_t node = 1; node <= kWithoutDisk; ++node) {
      ObjectServiceOptions options(token);
      options.memory = 1 << 20;
      options.disk = node == kWithoutDisk ? 0 : 1 << 30;
      options.folder = directory + "/" + std::to_string(node);
      options.socket = options.folder + "s";
      options.host = "127.0.0.1";
      options.populate = 0;
      options.puller = [this](ObjectHost& host) { return Transfer::create(loop, host, token, "127.0.0.1"); };
      auto& store = stores[node] = std::make_shared<ObjectState>(loop, std::move(options));
      ASSERT_TRUE(store->start());
      store->named({node}, "n");
      store->joined(kj::heap<Nodes>(*this));
      ASSERT_EQ(store->core().attach(1, 0), kHolder);
    }
  }
  ~OwnershipTransferTest() noexcept override {
    stores.clear();
    std::filesystem::remove_all(directory);
  }

  void until(const std::function<bool()>& holds) {
    while (!holds()) loop.timer().afterDelay(2 * kj::MILLISECONDS).wait(loop.scope());
  }
  // Creates an object on node 1, filled with the last byte of its number.
  ObjectId put() {
    ObjectId id{stores[1]->core().cluster(), {1}, object_number(kHolder, ++count)};
    auto blank = stores[1]->core().lease(kHolder, kSize, 1).at(0);
    stores[1]->decide([&](StoreCore& core, auto now, auto& out) {
      core.created(kHolder, id, blank.slot, kSize, false, now, out);
    });
    if (auto place = stores[1]->read(id).wait(loop.scope()))
      std::fill_n(place->bytes, kSize, static_cast<std::byte>(id.number));
    return id;
  }
  // The sender drops its reference.
  void pass(const ObjectId& id, std::uint64_t from, std::uint64_t to) {
    Transit transit{{from}, kHolder, 1, ++count};
    stores[from]->decide(
        [&](StoreCore& core, auto now, auto& out) { core.sent(kHolder, id, transit, now, out); });
    drop(id, from);
    stores[to]->decide(
        [&](StoreCore& core, auto now, auto& out) { core.claim(kHolder, id, transit, now, out); });
  }
  void drop(const ObjectId& id, std::uint64_t node) {
    stores[node]->decide([&](StoreCore& core, auto now, auto& out) { core.drop(kHolder, id, now, out); });
  }
  std::string read(const ObjectId& id, std::uint64_t node) {
    try {
      auto place = stores[node]->read(id).wait(loop.scope());
      return place && std::count(place->bytes, place->bytes + place->size,
                                 static_cast<std::byte>(id.number)) == kSize
                 ? "right"
                 : "wrong";
    } catch (const kj::Exception& failure) {
      return error_of(failure).kind == ErrorKind::object_lost ? "lost" : error_of(failure).message;
    }
  }
  std::uint64_t left_on(std::uint64_t node) {
    return stores[node]->succession().vacate(false).wait(loop.scope()).left;
  }
  void vacate(std::uint64_t node) {
    until([&] { return left_on(node) == 0; });
  }
  // The store's connections belong to the shared loop, so destroying the store would not close them.
  void end(std::uint64_t node) {
    stores.erase(node);
    for (auto& [other, store] : stores) store->peers().gone({node});
  }

  ControlLoop loop;
  Token token = *Token::random();
  std::string directory = testing::TempDir() + "troupe_objects_XXXXXX";
  std::map<std::uint64_t, std::shared_ptr<ObjectState>> stores;
  std::uint64_t count = 0;
};

TEST_F(OwnershipTransferTest, AnObjectOutlivesSuccessiveOwnersAndLeaksNothing) {
  ObjectId id = put();
  EXPECT_EQ(left_on(1), 1u);  // it is held there
  for (std::uint64_t node : {1, 2}) {
    pass(id, node, node + 1);
    vacate(node);
    end(node);
    EXPECT_EQ(read(id, node + 1), "right");
  }
  pass(id, 3, 4);
  pass(id, 4, 5);  // Node 4 does not know its location yet.
  EXPECT_EQ(read(id, 5), "right");
  drop(id, 5);
  until([&] { return !stores[3]->core().has(id) && std::filesystem::is_empty(directory + "/3"); });
  EXPECT_EQ(stores[3]->succession().owners().kept_bytes(), 0u);
}

TEST_F(OwnershipTransferTest, ASpilledObjectIsRestoredFromDisk) {
  ObjectId id = put();
  pass(id, 1, 2);
  vacate(1);
  end(1);
  for (std::uint64_t reader : {2, 3}) {
    until([&] { return stores[2]->core().usage().pinned == 0; });
    stores[2]->decide([&](StoreCore& core, auto now, auto& out) {
      core.create(kHolder, 1, core.usage().capacity, now + 1000, now, out);
      core.discard(kHolder, std::get<StoreCore::Made>(out.at(0)).blank.slot, now, out);
    });
    ASSERT_FALSE(stores[2]->core().copy(id));
    if (reader != 2) pass(id, 2, reader);
    EXPECT_EQ(read(id, reader), "right");
  }
}

TEST_F(OwnershipTransferTest, ALastMomentBorrowerLosesNothing) {
  ObjectId id = put();
  pass(id, 1, 2);
  vacate(1);
  pass(id, 2, 3);
  end(1);
  until([&] {
    return !stores[3]->core().has(id) || stores[3]->succession().owners().home_of(id) == NodeId{2};
  });
  EXPECT_EQ(read(id, 3), "right");
  end(2);
  EXPECT_EQ(read(id, 3), "right") << "its copy has become the original";
}

TEST_F(OwnershipTransferTest, ACopyInMemoryServesOtherBorrowersAndLeaksNothing) {
  ObjectId id = put();
  pass(id, 1, kWithoutDisk);
  EXPECT_EQ(read(id, kWithoutDisk), "right");
  for (int i = 0; i < 20; ++i) EXPECT_EQ(left_on(1), 1u) << "a drain does not rely on memory";
  pass(id, kWithoutDisk, 2);
  end(1);
  EXPECT_EQ(read(id, 2), "right");
  drop(id, 2);
  until([&] { return !stores[2]->core().has(id) && !stores[kWithoutDisk]->core().has(id); });
}

TEST_F(OwnershipTransferTest, AnObjectWithoutACopyIsLostWithItsNode) {
  ObjectId id = put();
  pass(id, 1, 2);
  end(1);
  EXPECT_EQ(read(id, 2), "lost");
}

}  // namespace
}  // namespace troupe
