#include "tools/troupe/doctor/checks.h"

#include <fmt/format.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/text/strings.h"
#include "core/text/units.h"

namespace troupe::tools {
namespace {

using Status = CheckResult::Status;

constexpr std::uint64_t kMinShm = std::uint64_t{1} << 30;  // From NCCL's troubleshooting guide.
constexpr std::uint64_t kMinOpenFiles = 4096;

std::string size_text(std::uint64_t bytes) {
  return bytes == RLIM_INFINITY ? "unlimited" : text::format_size(static_cast<double>(bytes));
}

bool expects_gpus(const MachineInfo& info) {
  return info.offered_gpus > 0 || info.has_gpu_device_files || info.gpu.has_driver ||
         info.driver_cuda_version > 0;
}

CheckResult check_gpu_count(const MachineInfo& info) {
  std::map<std::string, int> models;
  for (const GpuInventory::Gpu& gpu : info.gpu.gpus)
    ++models[fmt::format("{} ({})", gpu.name, size_text(gpu.memory))];
  std::vector<std::string> entries;
  entries.reserve(models.size());
  for (const auto& [model, count] : models) entries.push_back(fmt::format("{} x {}", count, model));
  std::string detail = fmt::format("{}", fmt::join(entries, ", "));
  if (info.has_mig)
    return {"GPUs", Status::skipped, detail + "; a process cannot count MIG instances with CUDA"};
  if (std::cmp_greater_equal(info.gpu.gpus.size(), info.offered_gpus)) return {"GPUs", Status::ok, detail};
  return {"GPUs", Status::error,
          fmt::format("the node offers {} GPUs, but CUDA sees {}", info.offered_gpus, detail),
          "restart the node without --gpus, or check dmesg for Xid errors of the missing GPUs"};
}

CheckResult check_peer_access(const GpuInventory& gpu) {
  if (gpu.gpus.size() < 2) return {"peer access", Status::skipped, "there is only one GPU"};
  if (gpu.pairs_without_peer_access.empty()) return {"peer access", Status::ok, "between all GPUs"};
  auto [first, second] = gpu.pairs_without_peer_access.front();
  return {
      "peer access", Status::warning,
      fmt::format(
          "missing for {} of {} pairs, such as cuda:{} and cuda:{}, so NCCL copies through host memory",
          gpu.pairs_without_peer_access.size(), gpu.gpus.size() * (gpu.gpus.size() - 1) / 2, first, second),
      "check `nvidia-smi topo -p2p r`; GeForce cards and many virtual machines do not support peer access"};
}

CheckResult check_nccl_version(const GpuInventory& gpu) {
  std::string detail = fmt::format("{} ({})", gpu.nccl_version, gpu.nccl_path);
  if (::strverscmp(gpu.nccl_version.c_str(), "2.27") >= 0) return {"NCCL", Status::ok, detail};
  return {"NCCL", Status::warning,
          detail + ", which can hang or crash when a group recovers from a lost rank",
          "upgrade to NCCL 2.27 or later, as in PyTorch 2.8"};
}

std::vector<CheckResult> check_gpus(const MachineInfo& info) {
  const GpuInventory& gpu = info.gpu;
  if (!expects_gpus(info) || (!info.node_host.empty() && info.offered_gpus == 0 && !gpu.cuda_problem.empty()))
    return {{"CUDA", Status::skipped, (info.has_gpu_support ? "no GPU was found: " : "") + gpu.cuda_problem}};
  std::vector<CheckResult> results;
  if (!gpu.driver_version.empty()) {
    results.push_back({"driver", Status::ok, "supports CUDA " + gpu.driver_version});
    results.push_back(
        {"CUDA runtime", Status::ok, fmt::format("{} ({})", gpu.runtime_version, gpu.runtime_path)});
  }
  if (!gpu.cuda_problem.empty()) {
    results.push_back(
        CheckResult{"CUDA", Status::error, gpu.cuda_problem,
                    "follow the advice above, if any, and check nvidia-smi and CUDA_VISIBLE_DEVICES"});
  } else {
    results.push_back(check_gpu_count(info));
    results.push_back(check_peer_access(gpu));
  }
  if (!gpu.nccl_problem.empty())
    results.push_back(
        {"NCCL", Status::error, gpu.nccl_problem, "follow the advice above, if any, or reinstall NCCL"});
  if (!gpu.nccl_version.empty()) results.push_back(check_nccl_version(gpu));
  return results;
}

CheckResult check_torch(const MachineInfo& info) {
  const TorchInstallation& torch = info.torch;
  if (!torch.problem.empty()) return {"PyTorch", Status::skipped, torch.problem};
  std::string detail = fmt::format("{} ({})", torch.version, torch.directory);
  if (!info.torch_load_error.empty())
    return {"PyTorch", Status::error, fmt::format("{} cannot be loaded: {}", detail, info.torch_load_error),
            fmt::format("reinstall it with its dependencies: {} -m pip install --force-reinstall torch=={}",
                        torch.python, torch.release())};
  if (!expects_gpus(info) || (!info.node_host.empty() && info.offered_gpus == 0))
    return {"PyTorch", Status::ok, detail};
  if (torch.cuda_version.empty())
    return {"PyTorch", Status::warning, detail + " was built without CUDA",
            "install a build with CUDA to train on the GPUs"};
  if (std::string mismatch = driver_mismatch(torch, info.driver_cuda_version); !mismatch.empty())
    return {"PyTorch", Status::error, mismatch,
            fmt::format("upgrade the driver, or install a build of PyTorch for CUDA {} with {} -m pip",
                        info.driver_cuda_version / 1000, torch.python)};
  if (!info.torch_nccl.empty())
    return {"PyTorch", Status::warning,
            fmt::format("{} comes with {}, but a process that joins a GPU group before it imports PyTorch "
                        "makes it use {}",
                        detail, info.torch_nccl, info.gpu.nccl_path),
            "remove the other copy's directory from LD_LIBRARY_PATH, or import PyTorch first"};
  return {"PyTorch", Status::ok, detail};
}

CheckResult check_shm(const MachineInfo& info) {
  std::string detail = size_text(info.shm_free) + " free";
  if (info.shm_free >= kMinShm || !expects_gpus(info)) return {"/dev/shm", Status::ok, detail};
  return {"/dev/shm", Status::warning, detail + ", but NCCL may need " + size_text(kMinShm),
          "start the container with --shm-size=1g or more, or enlarge the tmpfs that is mounted at /dev/shm"};
}

CheckResult check_open_files(const MachineInfo& info) {
  std::string detail = fmt::format("at most {}", info.max_open_files);
  if (info.max_open_files >= kMinOpenFiles) return {"open files", Status::ok, detail};
  return {"open files", Status::warning, detail + ", but groups need a connection for each pair of ranks",
          "raise the hard limit to 65536 (ulimit -Hn, or LimitNOFILE in systemd)"};
}

CheckResult check_locked_memory(const MachineInfo& info) {
  std::string detail = size_text(info.max_locked_memory);
  if (info.max_locked_memory == RLIM_INFINITY) return {"locked memory", Status::ok, detail};
  if (!info.has_infiniband) return {"locked memory", Status::ok, detail + "; only InfiniBand needs more"};
  return {"locked memory", Status::warning, detail + ", but NCCL locks its InfiniBand buffers in memory",
          "remove the limit (ulimit -l unlimited, LimitMEMLOCK=infinity in systemd, or --ulimit memlock=-1 "
          "in Docker)"};
}

// NCCL_SOCKET_IFNAME is a list of prefixes. A leading "^" excludes them, and a leading "=" asks for exact
// names.
bool nccl_selects(std::string list, const std::string& interface) {
  bool excludes = list.starts_with('^');
  if (excludes) list.erase(0, 1);
  bool is_exact = list.starts_with('=');
  for (const std::string& entry : text::split(list.substr(is_exact ? 1 : 0), ',')) {
    if (is_exact ? interface == entry : interface.starts_with(entry)) return !excludes;
  }
  return excludes;
}

CheckResult check_interfaces(const MachineInfo& info) {
  std::vector<std::string> entries;
  bool is_selection_valid = info.nccl_interfaces.empty();
  for (const NetworkAddress& one : info.addresses) {
    if (!one.is_loopback) entries.push_back(one.interface + " " + one.address);
    is_selection_valid = is_selection_valid || nccl_selects(info.nccl_interfaces, one.interface);
  }
  std::string detail = entries.empty() ? "only loopback" : fmt::format("{}", fmt::join(entries, ", "));
  if (!is_selection_valid)
    return {"network", Status::error,
            fmt::format("NCCL_SOCKET_IFNAME is \"{}\", which matches no interface: {}", info.nccl_interfaces,
                        detail),
            "unset NCCL_SOCKET_IFNAME, or set it to one of these interfaces"};
  if (!info.nccl_interfaces.empty()) detail += "; NCCL_SOCKET_IFNAME is " + info.nccl_interfaces;
  if (!info.node_interface.empty())
    detail += fmt::format("; the node uses {} on {}", info.node_host, info.node_interface);
  return {"network", Status::ok, detail};
}

std::string describe_versions(const std::map<std::string, std::vector<std::string>>& nodes_by_version) {
  std::vector<std::string> entries;
  entries.reserve(nodes_by_version.size());
  for (const auto& [version, names] : nodes_by_version)
    entries.push_back(fmt::format("{} on {}", version, fmt::join(names, ", ")));
  return fmt::format("{}", fmt::join(entries, "; "));
}

}  // namespace

const char* name_of(Status status) {
  switch (status) {
    case Status::ok:
      return "ok";
    case Status::skipped:
      return "skipped";
    case Status::warning:
      return "warning";
    case Status::error:
      break;
  }
  return "error";
}

std::vector<CheckResult> check_machine(const MachineInfo& info) {
  std::vector<CheckResult> results = check_gpus(info);
  results.insert(results.end(), {check_torch(info), check_shm(info), check_open_files(info),
                                 check_locked_memory(info), check_interfaces(info)});
  return results;
}

CheckResult check_torch_versions(const std::map<std::string, MachineInfo>& nodes) {
  std::map<std::string, std::vector<std::string>> nodes_by_release;
  for (const auto& [name, info] : nodes)
    nodes_by_release[info.torch.problem.empty() ? info.torch.release() : "none"].push_back(name);
  if (nodes_by_release.size() == nodes_by_release.count("none"))
    return {"PyTorch versions", Status::skipped, "no node has PyTorch"};
  if (nodes_by_release.size() == 1)
    return {"PyTorch versions", Status::ok, nodes_by_release.begin()->first + " on all nodes"};
  return {"PyTorch versions", Status::warning, describe_versions(nodes_by_release),
          "`troupe train` needs the trainer's version on each node that runs a rank; install "
          "'troupe-cluster[train]' there"};
}

CheckResult check_nccl_versions(const std::map<std::string, MachineInfo>& nodes) {
  std::map<std::string, std::vector<std::string>> nodes_by_version;
  for (const auto& [name, info] : nodes) {
    if (info.offered_gpus > 0 && !info.gpu.nccl_version.empty())
      nodes_by_version[info.gpu.nccl_version].push_back(name);
  }
  if (nodes_by_version.empty()) return {"NCCL versions", Status::skipped, "no node has GPUs and NCCL"};
  if (nodes_by_version.size() == 1)
    return {"NCCL versions", Status::ok, nodes_by_version.begin()->first + " on all GPU nodes"};
  return {"NCCL versions", Status::error, describe_versions(nodes_by_version),
          "install the same version of NCCL on all nodes"};
}

}  // namespace troupe::tools
