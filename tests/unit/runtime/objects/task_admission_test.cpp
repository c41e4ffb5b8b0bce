#include "runtime/objects/task_admission.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

class TaskAdmissionTest : public testing::Test {
 protected:
  // An argument's number is also its size.
  void request(std::uint64_t ticket, std::initializer_list<std::uint64_t> arguments) {
    TaskAdmission::Task task{{1, ticket}, "task", {}, now_};
    for (std::uint64_t size : arguments) task.arguments.emplace_back(ObjectId{1, {1}, size}, size);
    admission_.request(std::move(task));
  }
  std::vector<std::uint64_t> admit() {
    std::vector<std::uint64_t> tickets;
    for (const TaskAdmission::Task* task : admission_.admit(now_)) tickets.push_back(task->key.second);
    return tickets;
  }
  using Tickets = std::vector<std::uint64_t>;

  TaskAdmission admission_{100};
  std::int64_t now_ = 0;
};

TEST_F(TaskAdmissionTest, TasksAreAdmittedInOrderWhileTheyFit) {
  request(1, {60});
  request(2, {50});
  request(3, {10});
  EXPECT_EQ(admit(), Tickets{1});
  admission_.release({1, 1});
  EXPECT_EQ(admit(), (Tickets{2, 3}));
}

TEST_F(TaskAdmissionTest, ASharedArgumentCountsOnce) {
  request(1, {150});
  request(2, {150});
  request(3, {150, 2});
  EXPECT_EQ(admit(), (Tickets{1, 2}));
  admission_.release({1, 1});
  EXPECT_EQ(admit(), Tickets{});
  admission_.release({1, 2});
  EXPECT_EQ(admit(), Tickets{3});
}

TEST_F(TaskAdmissionTest, ALongTaskStopsCounting) {
  for (std::uint64_t ticket : {1, 2, 3}) request(ticket, {90 + ticket});
  EXPECT_EQ(admit(), Tickets{1});
  now_ = TaskAdmission::kStall - 1;
  EXPECT_EQ(admit(), Tickets{});
  ++now_;
  EXPECT_EQ(admit(), Tickets{2});
  admission_.release({1, 2});
  EXPECT_EQ(admit(), Tickets{3});
}

TEST_F(TaskAdmissionTest, ATinyTaskDoesNotWait) {
  request(1, {150});
  request(2, {50});
  request(3, {1});
  EXPECT_EQ(admit(), (Tickets{1, 3}));
}

}  // namespace
}  // namespace troupe
