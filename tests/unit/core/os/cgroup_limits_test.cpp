// The cgroup limits of containers and services. Temporary directories replace /proc and /sys.
#include "core/os/cgroup_limits.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

namespace troupe {
namespace {

class CgroupLimitsTest : public ::testing::Test {
 protected:
  CgroupLimitsTest() {
    root = ::testing::TempDir() + "control-group-XXXXXX";
    if (::mkdtemp(root.data()) == nullptr) throw std::runtime_error("no temporary folder");
  }
  ~CgroupLimitsTest() override { std::filesystem::remove_all(root); }
  void file(const std::string& path, const std::string& text) const {
    std::filesystem::create_directories(std::filesystem::path(root + path).parent_path());
    std::ofstream(root + path) << text;
  }
  // Sets up cgroup v2 as a process in `group` sees it.
  void unified(const std::string& group, const std::string& mount_begins = "/") const {
    file("/proc/self/cgroup", "0::" + group + "\n");
    file("/proc/self/mountinfo", "30 23 0:26 " + mount_begins +
                                     " /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n");
  }
  std::vector<std::uint64_t> limits() const {
    std::vector<std::uint64_t> out;
    for (const auto& group : ControlGroups(root).memory()) out.push_back(group.limit);
    return out;
  }
  std::string root;
};

TEST_F(CgroupLimitsTest, AMachineWithoutCgroupsHasNoLimits) {
  EXPECT_EQ(ControlGroups(root).cpus(), std::nullopt);
  EXPECT_TRUE(ControlGroups(root).memory().empty());
}

TEST_F(CgroupLimitsTest, AServiceHasItsOwnAndItsAncestorsLimits) {
  unified("/user.slice/batch.service");
  file("/sys/fs/cgroup/user.slice/batch.service/memory.max", "max\n");
  file("/sys/fs/cgroup/user.slice/memory.max", "734003200\n");
  file("/sys/fs/cgroup/user.slice/memory.current", "500000000\n");
  file("/sys/fs/cgroup/user.slice/memory.stat", "anon 300000000\ninactive_file 200000000\n");
  file("/sys/fs/cgroup/user.slice/batch.service/cpu.max", "150000 100000\n");
  file("/sys/fs/cgroup/user.slice/cpu.max", "max 100000\n");
  auto memory = ControlGroups(root).memory();
  ASSERT_EQ(memory.size(), 1u);
  EXPECT_EQ(memory[0].limit, 734003200u);
  EXPECT_EQ(memory[0].used, 300000000u);
  EXPECT_EQ(ControlGroups(root).cpus(), 1.5);
}

// A container's cgroup is the root of its mount, whatever its path is on the host.
TEST_F(CgroupLimitsTest, AContainerSeesItsLimitsAtTheRoot) {
  for (std::string group : {"/", "/../..", "/docker/4f2a"}) {
    unified(group, group == "/docker/4f2a" ? group : "/");
    file("/sys/fs/cgroup/memory.max", "1073741824\n");
    file("/sys/fs/cgroup/cpu.max", "50000 100000\n");
    EXPECT_EQ(limits(), std::vector<std::uint64_t>{1073741824}) << group;
    EXPECT_EQ(ControlGroups(root).cpus(), 0.5) << group;
  }
}

TEST_F(CgroupLimitsTest, ASiblingOfTheMountRootIsNotItsDescendant) {
  unified("/batch-2", "/batch");
  file("/sys/fs/cgroup/memory.max", "1073741824\n");
  EXPECT_EQ(limits(), std::vector<std::uint64_t>{1073741824});
}

TEST_F(CgroupLimitsTest, Version1HasADirectoryForEachController) {
  file("/proc/self/cgroup", "9:name=systemd:/\n4:memory:/slurm/job_7\n3:cpu,cpuacct:/slurm/job_7\n0::/\n");
  file("/proc/self/mountinfo",
       "34 32 0:30 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct\n"
       "36 32 0:33 / /sys/fs/cgroup/with\\040blank rw - cgroup cgroup rw,memory\n"
       "42 32 0:39 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n");
  file("/sys/fs/cgroup/with blank/slurm/job_7/memory.limit_in_bytes", "4294967296\n");
  file("/sys/fs/cgroup/with blank/slurm/memory.limit_in_bytes", "9223372036854771712\n");  // none
  file("/sys/fs/cgroup/cpu,cpuacct/slurm/cpu.cfs_quota_us", "-1\n");
  file("/sys/fs/cgroup/cpu,cpuacct/slurm/cpu.cfs_period_us", "100000\n");
  file("/sys/fs/cgroup/cpu,cpuacct/slurm/job_7/cpu.cfs_quota_us", "400000\n");
  file("/sys/fs/cgroup/cpu,cpuacct/slurm/job_7/cpu.cfs_period_us", "100000\n");
  EXPECT_EQ(limits(), std::vector<std::uint64_t>{4294967296});
  EXPECT_EQ(ControlGroups(root).cpus(), 4.0);
}

}  // namespace
}  // namespace troupe
