// Counts the operations of a call that cost a system call.
#include <gtest/gtest.h>

#include <thread>

#include "tests/unit/actors/world.h"

namespace troupe::test {
namespace {

struct Mirror {
  int reflect(int x) { return x; }
};

}  // namespace
}  // namespace troupe::test

template <>
inline constexpr auto troupe::actor<troupe::test::Mirror> =
    troupe::describe<troupe::test::Mirror>("Mirror").methods<&troupe::test::Mirror::reflect>();

namespace troupe::test {
namespace {

thread_local int writes_of_this_thread = 0;

class CountingLink final : public Link {
 public:
  CountingLink(std::unique_ptr<Link> link, std::atomic<int>& receives)
      : link_(std::move(link)), receives_(receives) {}

  void flush() override {
    if (backlog() > 0) ++writes_of_this_thread;
    link_->flush();
  }
  std::size_t receive(Sink& sink, std::size_t max_frames) override {
    ++receives_;
    return link_->receive(sink, max_frames);
  }
  std::byte* begin_frame(std::size_t size) override { return link_->begin_frame(size); }
  void end_frame() override { link_->end_frame(); }
  bool is_drained() const override { return link_->is_drained(); }
  bool prepare_sleep() override {
    if (backlog() > 0) ++writes_of_this_thread;
    return link_->prepare_sleep();
  }
  void cancel_sleep() override { link_->cancel_sleep(); }
  int descriptor() const override { return link_->descriptor(); }
  void on_ready(bool may_have_ended) override { link_->on_ready(may_have_ended); }
  bool closed() const override { return link_->closed(); }
  std::string close_reason() const override { return link_->close_reason(); }
  std::size_t backlog() const override { return link_->backlog(); }
  void close(const std::string& reason) override { link_->close(reason); }

 private:
  std::unique_ptr<Link> link_;
  std::atomic<int>& receives_;
};

class OperationCounts : public ::testing::Test {
 protected:
  static constexpr int kWorkers = 12;

  OperationCounts() {
    world_.wrap_link = [this](std::unique_ptr<Link> link, bool is_callers) {
      return std::make_unique<CountingLink>(std::move(link), is_callers ? callers_reads_ : workers_reads_);
    };
  }

  Caller<Mirror> connected_actor(int worker) {
    Caller<Mirror> actor(world_.driver(), world_.spawn<Mirror>(worker));
    EXPECT_EQ(actor.call<&Mirror::reflect>(1).get(), 1);
    return actor;
  }

  std::atomic<int> callers_reads_{0}, workers_reads_{0};
  World world_{{.join = Join::tcp, .poll = std::chrono::microseconds(0), .workers = kWorkers}};
};

TEST_F(OperationCounts, AWorkerReadsItsSocketOnceForEachCall) {
  constexpr int kCalls = 1000;
  Caller<Mirror> actor = connected_actor(0);
  workers_reads_ = 0;
  for (int i = 0; i < kCalls; ++i) ASSERT_EQ(actor.call<&Mirror::reflect>(i).get(), i);
  // A worker that was preempted for a millisecond asks epoll once more, and may then read again.
  EXPECT_LT(workers_reads_, kCalls * 3 / 2);
}

TEST_F(OperationCounts, ALaneDoesNotReadItsDoorbell) {
  Lane& lane = world_.worker(0);
  std::uint64_t rings = std::uint64_t{1} << 32;
  ASSERT_EQ(::write(lane.doorbell(), &rings, sizeof rings), 8);
  for (int i = 0; i < 100; ++i) World::on(lane, [] {});
  std::uint64_t count = 0;
  ASSERT_EQ(::read(lane.doorbell(), &count, sizeof count), 8);
  EXPECT_GE(count, rings);
}

TEST_F(OperationCounts, AFanOutWritesOnlyItsFirstLinksAtOnce) {
  std::vector<Caller<Mirror>> actors;
  actors.reserve(kWorkers);
  for (int worker = 0; worker < kWorkers; ++worker) actors.push_back(connected_actor(worker));
  constexpr int kRounds = 500;
  int writes = 0;
  for (int round = 0; round < kRounds; ++round) {
    std::vector<Future<int>> replies;
    replies.reserve(kWorkers);
    writes_of_this_thread = 0;
    for (const Caller<Mirror>& actor : actors) replies.push_back(actor.call<&Mirror::reflect>(round));
    writes += writes_of_this_thread;
    for (Future<int>& reply : replies) ASSERT_EQ(reply.get(), round);
  }
  // A round writes four of its twelve links, and four more whenever the background thread takes a turn.
  EXPECT_LT(writes, kRounds * 8);
}

}  // namespace
}  // namespace troupe::test
