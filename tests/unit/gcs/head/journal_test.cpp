// Journals of durable actors in the store: who may write, what a reader finds, when they go.
#include "cluster_fixture.h"

namespace troupe::gcs {
namespace {

class JournalTest : public ClusterTest {
 protected:
  ~JournalTest() noexcept override {}
  void SetUp() override {
    start();
    node_ = joined("n1", 4);
    driver_ = opened();
    auto request = driver_->hold().spawnRequest();
    auto spec = request.initActors(1)[0];
    spec.setActor(actor_of(driver_->process, 1).value);
    spec.setClassName("Saved");
    spec.initOptions().setMaxRestarts(-1);
    spec.getOptions().initDurability().setPlace(wire::JournalPlace::STORE);
    request.send().ignoreResult().wait(scope_);
    settle();
    ASSERT_EQ(node_->log.placed.size(), 1u);
  }
  wire::Session::Client session(const Placed& of) {
    auto request = node_->hold().workerSessionRequest();
    request.setProcess(of.process.value);
    request.setClient(kj::heap<FakeClient>(client_));
    return request.send().wait(scope_).getSession();
  }
  kj::Promise<void> append(wire::Session::Client& to, const Placed& as, std::uint64_t first,
                           const char* bytes) {
    auto request = to.journalAppendRequest();
    request.setActor(as.actor.value);
    request.setIncarnation(as.incarnation);
    request.getBlock().setFirst(first);
    request.getBlock().setBytes(kj::StringPtr(bytes).asBytes());
    return request.send().ignoreResult();
  }
  // "snapshot@position: blocks"
  std::string load(wire::Session::Client& from, const Placed& as) {
    auto request = from.journalLoadRequest();
    request.setActor(as.actor.value);
    request.setIncarnation(as.incarnation);
    auto answer = request.send().wait(scope_);
    auto text = [](capnp::Data::Reader data) {
      return std::string(reinterpret_cast<const char*>(data.begin()), data.size());
    };
    std::string out = text(answer.getSnapshot()) + "@" + std::to_string(answer.getSnapshotAt()) + ":";
    for (auto block : answer.getBlocks())
      out += " " + std::to_string(block.getFirst()) + "=" + text(block.getBytes());
    return out;
  }
  void process_ended(const Placed& of) {
    auto request = node_->hold().reportRequest();
    auto ended = request.initEvents(1)[0].initProcessEnded();
    ended.setProcess(of.process.value);
    write_failure(ended.initFailure(), Error(ErrorKind::actor_died, "signal 9"));
    request.send().ignoreResult().wait(scope_);
    settle();
  }

  ClientLog client_;
  kj::Own<Node> node_;
  kj::Own<Driver> driver_;
};

TEST_F(JournalTest, KeepsBlocksAndSnapshots) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  EXPECT_EQ(load(worker, first), "@0:");
  append(worker, first, 1, "one").wait(scope_);
  append(worker, first, 9, "nine").wait(scope_);
  append(worker, first, 10, "ten").wait(scope_);
  EXPECT_EQ(load(worker, first), "@0: 1=one 9=nine 10=ten");
  auto request = worker.journalSnapshotRequest();
  request.setActor(first.actor.value);
  request.setIncarnation(1);
  request.setAt(10);
  request.setImage(kj::StringPtr("image").asBytes());
  request.send().ignoreResult().wait(scope_);
  append(worker, first, 11, "eleven").wait(scope_);
  EXPECT_EQ(load(worker, first), "image@10: 11=eleven");
}

TEST_F(JournalTest, AnOlderIncarnationIsRefused) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  report_alive(*node_, {first}).wait(scope_);
  append(worker, first, 1, "one").wait(scope_);
  // This one was let in, but waits for the store when its incarnation ends.
  store_.hold();
  auto late = append(worker, first, 2, "late");
  settle();
  auto request = node_->hold().reportRequest();
  auto ended = request.initEvents(1)[0].initProcessEnded();
  ended.setProcess(first.process.value);
  write_failure(ended.initFailure(), Error(ErrorKind::actor_died, "signal 9"));
  auto reported = request.send().ignoreResult();
  settle();
  store_.resume();
  reported.wait(scope_);
  settle();
  ASSERT_EQ(node_->log.placed.size(), 2u);
  Placed second = node_->log.placed[1];
  auto next = session(second);
  EXPECT_EQ(load(next, second), "@0: 1=one 2=late");
  auto refused = error_from([&] { append(worker, first, 3, "never").wait(scope_); });
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->kind, ErrorKind::cancelled);
  EXPECT_TRUE(error_from([&] { load(worker, first); }));
  append(next, second, 3, "three").wait(scope_);
  EXPECT_EQ(load(next, second), "@0: 1=one 2=late 3=three");
}

TEST_F(JournalTest, IsThereBeforeTheFirstCall) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  EXPECT_EQ(load(worker, first), "@0:");
  report_alive(*node_, {first}).wait(scope_);
  process_ended(first);
  ASSERT_EQ(node_->log.placed.size(), 2u);
  auto next = session(node_->log.placed[1]);
  EXPECT_EQ(load(next, node_->log.placed[1]), "@0:");
}

TEST_F(JournalTest, OneThatIsGoneIsNotTakenForAnEmptyOne) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  EXPECT_EQ(load(worker, first), "@0:");
  report_alive(*node_, {first}).wait(scope_);
  append(worker, first, 1, "one").wait(scope_);
  bool erased = false;
  store_.write({{StoreTable::journals, std::to_string(first.actor.value) + "/", std::nullopt}},
               [&](Result<void>) { erased = true; });
  process_ended(first);
  ASSERT_TRUE(erased);
  ASSERT_EQ(node_->log.placed.size(), 2u);
  auto next = session(node_->log.placed[1]);
  for (int times = 0; times < 2; ++times) {  // a reader whose answer was lost asks again
    auto refused = error_from([&] { load(next, node_->log.placed[1]); });
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->kind, ErrorKind::not_found);
  }
}

// The client is told what makes it look for the next head, and that its incarnation is none that was given
// up.
TEST_F(JournalTest, AFencedHeadSendsItsClientsToTheNext) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  append(worker, first, 1, "one").wait(scope_);
  store_.hold();
  auto waiting = append(worker, first, 2, "two");
  settle();
  store_.fence();
  auto expect_replaced = [&](kj::Promise<void> asked) {
    auto caught = kj::runCatchingExceptions([&] { asked.wait(scope_); });
    KJ_IF_MAYBE (exception, caught) {
      EXPECT_TRUE(connection_lost(*exception)) << exception->getDescription().cStr();
      EXPECT_NE(error_of(*exception).message.find("no longer owns"), std::string::npos);
    } else {
      ADD_FAILURE() << "it was acknowledged";
    }
  };
  expect_replaced(kj::mv(waiting));
  expect_replaced(append(worker, first, 3, "three"));
  expect_replaced(spawn(*driver_, {{2}}).ignoreResult());
}

TEST_F(JournalTest, OneThatLostItsEndIsNotBelievedUntilTheNextSnapshot) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  EXPECT_EQ(load(worker, first), "@0:");
  report_alive(*node_, {first}).wait(scope_);
  append(worker, first, 1, "one").wait(scope_);
  store_.lose_everything();
  append(worker, first, 2, "two").wait(scope_);
  auto refused = error_from([&] { load(worker, first); });
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->kind, ErrorKind::not_found);
  EXPECT_NE(refused->message.find("lost in a failover"), std::string::npos) << refused->message;
  // Another head does not know of the loss.
  start();
  node_ = joined("n1", 4);
  worker = session(first);
  auto request = worker.journalSnapshotRequest();
  request.setActor(first.actor.value);
  request.setIncarnation(1);
  request.setAt(2);
  request.setImage(kj::StringPtr("image").asBytes());
  request.send().ignoreResult().wait(scope_);
  append(worker, first, 3, "three").wait(scope_);
  EXPECT_EQ(load(worker, first), "image@2: 3=three");
}

// The connection broke, and what it carried was sent again over the next.
TEST_F(JournalTest, WhatComesLateThroughAnEarlierSessionIsRefused) {
  Placed first = node_->log.placed[0];
  auto earlier = session(first), worker = session(first);
  append(worker, first, 1, "one").wait(scope_);
  auto refused = error_from([&] { append(earlier, first, 2, "late").wait(scope_); });
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->kind, ErrorKind::unavailable);
  EXPECT_EQ(load(worker, first), "@0: 1=one");
}

TEST_F(JournalTest, GoesWithItsActor) {
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  append(worker, first, 1, "one").wait(scope_);
  EXPECT_FALSE(store_.table(StoreTable::journals).empty());
  constexpr std::uint64_t key = 0;
  auto fate = [&](std::uint64_t actor, std::uint64_t of_journal) {
    auto request = node_->hold().checkJournalsRequest();
    auto journal = request.initJournals(1)[0];
    journal.setActor(actor);
    journal.setKey(of_journal);
    return request.send().wait(scope_).getFates()[0];
  };
  EXPECT_EQ(fate(first.actor.value, key), wire::JournalFate::KEPT);
  EXPECT_EQ(fate(999'999'999, key), wire::JournalFate::UNKNOWN);
  auto kill = driver_->hold().killRequest();
  kill.setActor(first.actor.value);
  kill.setNoRestart(true);
  kill.send().ignoreResult().wait(scope_);
  settle();
  EXPECT_TRUE(store_.table(StoreTable::journals).empty());
  EXPECT_EQ(fate(first.actor.value, key), wire::JournalFate::DELETED);
  EXPECT_EQ(fate(first.actor.value, key + 1), wire::JournalFate::UNKNOWN) << "it is another cluster's actor";
  EXPECT_TRUE(error_from([&] { append(worker, first, 2, "two").wait(scope_); }));
}

// It waits to be made again when it is killed, and so many others end before the store answers that the
// oldest are forgotten.
TEST_F(JournalTest, GoesThoughItsActorIsForgottenBeforeTheNextWrite) {
  constexpr std::uint64_t kOthers = 1'100;
  Placed first = node_->log.placed[0];
  auto worker = session(first);
  append(worker, first, 1, "one").wait(scope_);
  process_ended(first);
  ASSERT_EQ(node_->log.placed.size(), 2u);
  process_ended(node_->log.placed[1]);
  ASSERT_EQ(phase(*driver_, 1), wire::ActorPhase::RESTARTING);
  std::vector<Wish> others;
  for (std::uint64_t n = 2; n < 2 + kOthers; ++n) others.push_back({n, 100});  // no node is that big
  EXPECT_EQ(spawn(*driver_, others).wait(scope_), "");
  store_.hold();
  auto under_way = spawn(*driver_, {{9'999}});
  settle();
  kj::Vector<kj::Promise<void>> killed;
  for (std::uint64_t n = 1; n < 2 + kOthers; ++n) {
    auto kill = driver_->hold().killRequest();
    kill.setActor(actor_of(driver_->process, n).value);
    kill.setNoRestart(true);
    killed.add(kill.send().ignoreResult());
  }
  settle();
  EXPECT_EQ(head_->core().actor(first.actor), nullptr);
  EXPECT_FALSE(store_.table(StoreTable::journals).empty());
  store_.resume();
  kj::joinPromises(killed.releaseAsArray()).wait(scope_);
  EXPECT_EQ(under_way.wait(scope_), "");
  EXPECT_TRUE(store_.table(StoreTable::journals).empty());
}

}  // namespace
}  // namespace troupe::gcs
