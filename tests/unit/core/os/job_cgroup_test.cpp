#include "core/os/job_cgroup.h"

#include <fmt/core.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include "core/os/device_filter.h"
#include "core/os/process.h"

namespace troupe {
namespace {

const dev_t kZeroDevice = makedev(1, 5);  // It stands in for a GPU.

bool succeeds_in(const std::vector<std::string>& cgroups, const std::string& script) {
  auto pid = spawn_process({.executable = "/bin/sh", .arguments = {"sh", "-c", script}, .cgroups = cgroups});
  int status = -1;
  EXPECT_TRUE(pid) << pid.error().message;
  return pid && ::waitpid(*pid, &status, 0) == *pid && status == 0;
}

TEST(JobCgroup, DeniesAndAllowsADevice) {
  JobCgroup group(fmt::format("test-{}", ::getpid()));
  if (!group.unsupported().empty()) GTEST_SKIP() << "the cgroup controllers are not writable";
  ASSERT_TRUE(group.apply({.cpus = 1, .denied_devices = {kZeroDevice}}));
  EXPECT_FALSE(succeeds_in(group.process_files(), "true 2>/dev/null </dev/zero"));
  EXPECT_TRUE(succeeds_in(group.process_files(), "true </dev/full"));
  EXPECT_TRUE(group.apply({.cpus = 1}));
  EXPECT_TRUE(succeeds_in(group.process_files(), "true </dev/zero"));
  group.remove();
  EXPECT_NE(::access(group.process_files().front().c_str(), F_OK), 0);
}

TEST(JobCgroup, LowersTheMemoryLimitOnlyWhenTheMemoryIsFree) {
  JobCgroup group(fmt::format("test-memory-{}", ::getpid()));
  if (!group.unsupported().empty()) GTEST_SKIP() << "the cgroup controllers are not writable";
  std::string file = fmt::format("/dev/shm/troupe-test-{}", ::getpid());
  ASSERT_TRUE(group.apply({.cpus = 1, .memory = 256 << 20}));
  EXPECT_TRUE(succeeds_in(group.process_files(), "head -c 32m /dev/zero >" + file));
  EXPECT_TRUE(group.apply({.cpus = 1, .memory = 8 << 20}));
  EXPECT_TRUE(succeeds_in(group.process_files(), "head -c 16m /dev/zero >>" + file));
  EXPECT_FALSE(group.ran_out_of_memory());
  ::unlink(file.c_str());
  std::string limits;
  for (const std::string& list : group.process_files())
    limits += fmt::format(" {0}/memory.max {0}/memory.limit_in_bytes", list.substr(0, list.rfind('/')));
  EXPECT_TRUE(succeeds_in(
      {}, "for i in $(seq 1200); do grep -qsx 8388608" + limits + " && exit; sleep 0.1; done; false"));
  group.remove();
}

TEST(DeviceFilter, ReplacesTheFilterOfAUnifiedGroup) {
  std::string top = "/sys/fs/cgroup";
  if (::access((top + "/cgroup.controllers").c_str(), F_OK) != 0) top += "/unified";
  std::string group = fmt::format("{}/troupe-test-{}", top, ::getpid());
  if (::access((top + "/cgroup.controllers").c_str(), F_OK) != 0 || !can_filter_devices() ||
      ::mkdir(group.c_str(), 0755) != 0)
    GTEST_SKIP() << "there is no writable cgroup of version 2";
  std::vector<std::string> files = {group + "/cgroup.procs"};
  EXPECT_TRUE(filter_devices(group, {makedev(1, 9), kZeroDevice}));
  EXPECT_FALSE(succeeds_in(files, "true 2>/dev/null </dev/zero"));
  EXPECT_TRUE(succeeds_in(files, "true </dev/full"));
  EXPECT_TRUE(filter_devices(group, {}));
  EXPECT_TRUE(succeeds_in(files, "true </dev/zero"));
  ::rmdir(group.c_str());
}

}  // namespace
}  // namespace troupe
