#include "tools/troupe/doctor/machine_info.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <sys/resource.h>
#include <sys/statvfs.h>

#include <array>
#include <filesystem>
#include <memory>

#include "runtime/agent/visible_gpus.h"
#include "runtime/group/nccl_settings.h"

namespace troupe::tools {
namespace {

std::vector<NetworkAddress> network_addresses() {
  ifaddrs* interfaces = nullptr;
  if (::getifaddrs(&interfaces) != 0) return {};
  std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(interfaces, ::freeifaddrs);
  std::vector<NetworkAddress> addresses;
  for (const ifaddrs* entry = interfaces; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || (entry->ifa_flags & IFF_UP) == 0) continue;
    int family = entry->ifa_addr->sa_family;
    std::array<char, NI_MAXHOST> text{};
    socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    if ((family != AF_INET && family != AF_INET6) ||
        ::getnameinfo(entry->ifa_addr, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0)
      continue;
    std::string address = text.data();
    bool is_link_local = address.find('%') != std::string::npos;
    if (!is_link_local)
      addresses.push_back({entry->ifa_name, address, (entry->ifa_flags & IFF_LOOPBACK) != 0});
  }
  return addresses;
}

void add_torch(MachineInfo& info) {
  info.torch = find_torch();
  if (info.torch.cuda_version.empty()) return;
  info.torch_load_error = try_loading_libtorch(info.torch);
  auto nccl = std::filesystem::path(info.torch.directory).parent_path() / "nvidia/nccl/lib/libnccl.so.2";
  std::error_code missing;
  if (std::filesystem::exists(nccl, missing) && !info.gpu.nccl_path.empty() &&
      !std::filesystem::equivalent(nccl, info.gpu.nccl_path, missing))
    info.torch_nccl = nccl;
}

}  // namespace

MachineInfo gather_machine_info() {
  MachineInfo info;
  info.gpu = take_gpu_inventory();
  info.has_gpu_support = is_built_with_gpu_support();
  info.driver_cuda_version = cuda_version_of_driver();
  add_torch(info);
  info.has_mig = has_mig();
  std::error_code missing;
  info.has_gpu_device_files = std::filesystem::exists("/dev/nvidiactl", missing);
  info.has_infiniband = !std::filesystem::is_empty("/sys/class/infiniband", missing) && !missing;
  if (struct statvfs shm{}; ::statvfs("/dev/shm", &shm) == 0)
    info.shm_free = std::uint64_t{shm.f_bavail} * shm.f_frsize;
  // Troupe's processes raise the soft limit of open files by themselves.
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) info.max_open_files = limit.rlim_max;
  if (rlimit limit{}; ::getrlimit(RLIMIT_MEMLOCK, &limit) == 0) info.max_locked_memory = limit.rlim_cur;
  info.addresses = network_addresses();
  info.nccl_interfaces = configured_nccl_interface().value_or("");
  return info;
}

}  // namespace troupe::tools
