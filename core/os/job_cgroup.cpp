#include "core/os/job_cgroup.h"

#include <fmt/core.h>
#include <signal.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <fstream>
#include <thread>

#include "core/os/cgroup_limits.h"
#include "core/os/cgroup_memory_limit.h"
#include "core/os/cgroup_parent.h"
#include "core/os/device_filter.h"

namespace troupe {
namespace {

constexpr std::int64_t kCpuPeriodUs = 100'000;
constexpr std::int64_t kMinCpuQuotaUs = 1'000;

std::string device_rule(dev_t device) { return fmt::format("c {}:{} rwm", major(device), minor(device)); }

}  // namespace

JobCgroup::JobCgroup(const std::string& name, const std::string& root)
    : root_(root),
      cpu_(find_place("cpu", name, root)),
      memory_(find_place("memory", name, root)),
      devices_(find_place("devices", name, root)) {}

JobCgroup::Place JobCgroup::find_place(const std::string& controller, const std::string& name,
                                       const std::string& root) {
  for (const ControlGroups::Group& group : ControlGroups::with(controller, root)) {
    if (!group.unified)
      return ::access(group.directory.c_str(), W_OK) == 0 ? Place{group.directory + "/troupe-" + name}
                                                          : Place();
  }
  std::optional<CgroupParent> parent = CgroupParent::find(root);
  bool is_available = parent && (controller == "devices" ? can_filter_devices() : parent->offers(controller));
  return is_available ? Place{parent->directory() + "/troupe-" + name, true} : Place();
}

std::vector<std::string> JobCgroup::unsupported() const {
  std::vector<std::string> names;
  if (cpu_.directory.empty()) names.emplace_back("CPUs");
  if (memory_.directory.empty()) names.emplace_back("memory");
  if (devices_.directory.empty()) names.emplace_back("GPUs");
  return names;
}

std::vector<std::string> JobCgroup::directories() const {
  std::vector<std::string> all;
  for (const Place* place : {&cpu_, &memory_, &devices_}) {
    if (!place->directory.empty() && std::ranges::count(all, place->directory) == 0)
      all.push_back(place->directory);
  }
  return all;
}

std::vector<std::string> JobCgroup::process_files() const {
  std::vector<std::string> files = directories();
  for (std::string& file : files) file += "/cgroup.procs";
  return files;
}

Result<void> JobCgroup::create() const {
  for (auto [place, controller] : {std::pair(&cpu_, "cpu"), std::pair(&memory_, "memory")}) {
    std::optional<CgroupParent> parent = place->is_unified ? CgroupParent::find(root_) : std::nullopt;
    if (auto enabled = parent ? parent->enable(controller) : Result<void>(); !enabled) return enabled;
  }
  for (const std::string& directory : directories()) {
    if (!create_group_directory(directory))
      return system_error(errno, "cannot create the cgroup " + directory);
  }
  return {};
}

Result<void> JobCgroup::apply(const CgroupLimits& limits) {
  Result<void> done = create();
  if (done && !cpu_.directory.empty()) done = limit_cpus(limits);
  if (done && !devices_.directory.empty()) done = limit_devices(limits.denied_devices);
  if (done && !memory_.directory.empty()) done = limit_memory(limits.memory);
  return done;
}

// One CPU has the default weight of a group.
Result<void> JobCgroup::limit_cpus(const CgroupLimits& limits) const {
  const std::string& group = cpu_.directory;
  auto weight = [&](double of_one_cpu, double max) {
    return std::to_string(std::llround(std::clamp(limits.cpus * of_one_cpu, of_one_cpu / 10, max)));
  };
  auto weighted = cpu_.is_unified ? write_cgroup_file(group + "/cpu.weight", weight(100, 10'000))
                                  : write_cgroup_file(group + "/cpu.shares", weight(1024, 262'144));
  if (!weighted || !limits.caps_cpus) return weighted;
  double cap = limits.cpus > 0 ? limits.cpus : 1;  // A job that requests no CPUs is capped at 1.
  auto quota = std::max<std::int64_t>(std::llround(cap * kCpuPeriodUs), kMinCpuQuotaUs);
  if (cpu_.is_unified)
    return write_cgroup_file(group + "/cpu.max", fmt::format("{} {}", quota, kCpuPeriodUs));
  // Version 1 refuses a quota above that of an ancestor, which applies anyway.
  if (std::optional<double> inherited = ControlGroups().cpus(); inherited && *inherited <= cap) return {};
  return write_cgroup_file(group + "/cpu.cfs_quota_us", std::to_string(quota));
}

Result<void> JobCgroup::limit_memory(std::uint64_t bytes) {
  if (!memory_limit_)
    memory_limit_ = std::make_shared<CgroupMemoryLimit>(memory_.directory, memory_.is_unified);
  return memory_limit_->set(bytes);
}

Result<void> JobCgroup::limit_devices(const std::vector<dev_t>& denied) {
  if (denied == denied_) return {};
  if (devices_.is_unified) {
    if (auto filtered = filter_devices(devices_.directory, denied); !filtered) return filtered;
  } else {
    for (dev_t device : denied) {
      if (auto done = write_cgroup_file(devices_.directory + "/devices.deny", device_rule(device)); !done)
        return done;
    }
    for (dev_t device : denied_) {
      if (std::ranges::count(denied, device) > 0) continue;
      if (auto done = write_cgroup_file(devices_.directory + "/devices.allow", device_rule(device)); !done)
        return done;
    }
  }
  denied_ = denied;
  return {};
}

bool JobCgroup::ran_out_of_memory() const {
  if (memory_.directory.empty()) return false;
  std::ifstream events(memory_.directory + (memory_.is_unified ? "/memory.events" : "/memory.oom_control"));
  std::uint64_t count = 0;
  for (std::string name; events >> name >> count;) {
    if (name == "oom_kill") return count > 0;
  }
  return false;
}

void JobCgroup::remove() const {
  constexpr int kMaxPauses = 20;
  int pauses = 0;
  for (const std::string& directory : directories()) {
    while (::rmdir(directory.c_str()) != 0 && errno == EBUSY && pauses++ < kMaxPauses) {
      std::ifstream processes(directory + "/cgroup.procs");
      for (pid_t pid = 0; processes >> pid;) {
        if (pid > 0) ::kill(pid, SIGKILL);
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  }
}

}  // namespace troupe
