#include "runtime/agent/tasks/launch_plan.h"
#include "core/os/process.h"

#include <capnp/message.h>
#include <gtest/gtest.h>

namespace troupe::node_tasks {
namespace {

class LaunchPlanTest : public ::testing::Test {
 protected:
  LaunchPlanTest() {
    task.initKey().setJob(7);
    task.getKey().setAttempt(1);
    task.getKey().setRank(1);
    task.setMasterAddress("10.0.0.1");
    task.initSpec().setNodes(3);
    auto resources = task.getSpec().initResources(2);
    resources[0].setName("gpu");
    resources[0].setUnits(2 * Resources::kOne);
    resources[1].setName("cpu");
    resources[1].setUnits(8 * Resources::kOne);
  }

  ~LaunchPlanTest() noexcept override {}  // The message's destructor is not noexcept.

  void set_environment(const std::vector<const char*>& entries) {
    auto list = task.getSpec().initEnvironment(static_cast<unsigned>(entries.size()));
    for (unsigned i = 0; i < list.size(); ++i) list.set(i, kj::StringPtr(entries[i]).asBytes());
  }
  Launch plan() const { return plan_task(task.asReader(), node, "/tasks/7"); }
  std::string variable(const char* name) const {
    return find_variable(plan().environment, name).value_or("unset");
  }

  capnp::MallocMessageBuilder message;
  wire::Task::Builder task = message.initRoot<wire::Task>();
  NodeSettings node{"n1", "head:7000", "token", "eth1", "2,3", 20001};
};

TEST_F(LaunchPlanTest, InheritsTheVariablesOfTheMachine) {
  task.getSpec().setLaunch(wire::JobLaunch::GPU);
  node.machine = {"LD_LIBRARY_PATH=/driver:/both", "NCCL_IB_HCA=mlx5_0", "NCCL_DEBUG=WARN",
                  "NCCL_SOCKET_IFNAME=ib0", "CUDA_DEVICE_ORDER=PCI_BUS_ID"};
  set_environment({"LD_LIBRARY_PATH=/both:/mine", "NCCL_DEBUG=INFO", "CUDA_DEVICE_ORDER=FASTEST_FIRST"});
  EXPECT_EQ(variable("LD_LIBRARY_PATH"), "/both:/mine:/driver");
  EXPECT_EQ(variable("NCCL_IB_HCA"), "mlx5_0");
  EXPECT_EQ(variable("NCCL_DEBUG"), "INFO");
  EXPECT_EQ(variable("NCCL_SOCKET_IFNAME"), "ib0");
  EXPECT_EQ(variable("CUDA_DEVICE_ORDER"), "PCI_BUS_ID");
  // A job that this one submits must get the settings of its own node.
  EXPECT_NE(variable("TROUPE_JOB_VARIABLES").find("NCCL_IB_HCA"), std::string::npos);
}

TEST_F(LaunchPlanTest, TheNodeOverridesTheSpec) {
  set_environment({"CUDA_VISIBLE_DEVICES=0", "TROUPE_JOB=1", "TROUPE_JOBS=mine"});
  task.setGang(5);
  EXPECT_EQ(variable("CUDA_VISIBLE_DEVICES"), "2,3");
  EXPECT_EQ(variable("TROUPE_JOB"), "7");
  EXPECT_EQ(variable("TROUPE_JOBS"), "mine");
  EXPECT_EQ(variable("TROUPE_GANG_PLACES"), "3 cpu 80000 gpu 20000");
  EXPECT_EQ(variable("MASTER_ADDR"), "unset");
  EXPECT_EQ(variable("TROUPE_ARRAY_INDEX"), "unset");
}

TEST_F(LaunchPlanTest, DefaultsYieldToTheSpec) {
  EXPECT_EQ(variable("OMP_NUM_THREADS"), "8");
  EXPECT_NE(variable("TROUPE_JOB_VARIABLES").find("OMP_NUM_THREADS"), std::string::npos);
  set_environment({"OMP_NUM_THREADS=3"});
  EXPECT_EQ(variable("OMP_NUM_THREADS"), "3");
  EXPECT_EQ(variable("TROUPE_JOB_VARIABLES").find("OMP_NUM_THREADS"), std::string::npos);
}

TEST_F(LaunchPlanTest, LaunchNodeConfiguresTorchrun) {
  task.getSpec().setLaunch(wire::JobLaunch::NODE);
  EXPECT_EQ(plan().processes.size(), 1U);
  EXPECT_EQ(variable("PET_NNODES"), "3");
  EXPECT_EQ(variable("PET_NODE_RANK"), "1");
  EXPECT_EQ(variable("PET_NPROC_PER_NODE"), "2");
  EXPECT_EQ(variable("PET_MASTER_PORT"), "20001");
  EXPECT_EQ(variable("NCCL_SOCKET_IFNAME"), "=eth1");
}

TEST_F(LaunchPlanTest, LaunchGpuStartsAProcessForEachGpu) {
  task.getSpec().setLaunch(wire::JobLaunch::GPU);
  set_environment({"RANK=9"});
  std::vector<std::vector<std::string>> expected = {{"RANK=2", "LOCAL_RANK=0"}, {"RANK=3", "LOCAL_RANK=1"}};
  EXPECT_EQ(plan().processes, expected);
  EXPECT_EQ(plan().first_rank, 2);
  EXPECT_EQ(variable("RANK"), "unset");
  EXPECT_EQ(variable("WORLD_SIZE"), "6");
  EXPECT_EQ(variable("OMP_NUM_THREADS"), "4");
}

TEST_F(LaunchPlanTest, ReachesTheSupervisorUnchanged) {
  task.getSpec().setLaunch(wire::JobLaunch::GPU);
  set_environment({"NAME=r\xe9s"});
  auto file = store_launch(plan());
  ASSERT_TRUE(file);
  auto loaded = load_launch(file->get());
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->environment, plan().environment);
  EXPECT_EQ(loaded->processes, plan().processes);
  EXPECT_EQ(loaded->grace_ms, 10'000);
  EXPECT_TRUE(loaded->keeps_last_lines);
}

TEST(OutputFileName, ExpandsPatterns) {
  EXPECT_EQ(output_file_name("/o/%j-%A_%a-%n-%%j-%x%", {12, 10, 1, 3}), "/o/12-10_1-3-%j-%x%");
  EXPECT_EQ(output_file_name("/o/%A_%a", {.job = 12}), "/o/12_0");
}

TEST(OutputFileName, SeparatesNodes) {
  EXPECT_EQ(output_file_name("/o/%%n", {.node_rank = 2}), "/o/%n.2");
  EXPECT_EQ(output_file_name("/dev/null", {.node_rank = 2}), "/dev/null");
  EXPECT_EQ(output_file_name("", {.node_rank = 2}), "");
}

}  // namespace
}  // namespace troupe::node_tasks
