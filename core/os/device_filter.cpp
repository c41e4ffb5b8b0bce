#include "core/os/device_filter.h"

#include <fcntl.h>
#include <linux/bpf.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include <cerrno>
#include <cstddef>
#include <cstring>

#include "core/os/fd.h"

namespace troupe {
namespace {

bpf_insn instruction(int code, int destination, int source, std::size_t offset, unsigned value) {
  bpf_insn made{};
  made.code = static_cast<std::uint8_t>(code);
  made.dst_reg = destination & 15;
  made.src_reg = source & 15;
  made.off = static_cast<std::int16_t>(offset);
  made.imm = static_cast<std::int32_t>(value);
  return made;
}

// The program returns 0 to deny the access and 1 to allow it.
UniqueFd load_device_filter(const std::vector<dev_t>& denied) {
  constexpr int kLoad = BPF_LDX | BPF_W | BPF_MEM;
  constexpr int kSkipUnless = BPF_JMP | BPF_JNE;
  std::vector<bpf_insn> code = {
      instruction(kLoad, BPF_REG_2, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, access_type), 0),
      instruction(BPF_ALU | BPF_AND, BPF_REG_2, 0, 0, 0xffff),
      instruction(kLoad, BPF_REG_3, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, major), 0),
      instruction(kLoad, BPF_REG_4, BPF_REG_1, offsetof(bpf_cgroup_dev_ctx, minor), 0)};
  auto add_return = [&](unsigned value) {
    code.push_back(instruction(BPF_ALU64 | BPF_MOV, BPF_REG_0, 0, 0, value));
    code.push_back(instruction(BPF_JMP | BPF_EXIT, 0, 0, 0, 0));
  };
  for (dev_t device : denied) {
    code.push_back(instruction(kSkipUnless, BPF_REG_2, 0, 4, BPF_DEVCG_DEV_CHAR));
    code.push_back(instruction(kSkipUnless, BPF_REG_3, 0, 3, major(device)));
    code.push_back(instruction(kSkipUnless, BPF_REG_4, 0, 2, minor(device)));
    add_return(0);
  }
  add_return(1);
  bpf_attr request;
  std::memset(&request, 0, sizeof request);
  request.prog_type = BPF_PROG_TYPE_CGROUP_DEVICE;
  request.insns = reinterpret_cast<std::uintptr_t>(code.data());
  request.insn_cnt = static_cast<std::uint32_t>(code.size());
  request.license = reinterpret_cast<std::uintptr_t>("");
  return UniqueFd(static_cast<int>(::syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request)));
}

}  // namespace

bool can_filter_devices() { return static_cast<bool>(load_device_filter({})); }

Result<void> filter_devices(const std::string& cgroup, const std::vector<dev_t>& denied) {
  UniqueFd directory(::open(cgroup.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  UniqueFd program = directory ? load_device_filter(denied) : UniqueFd();
  bpf_attr request;
  std::memset(&request, 0, sizeof request);
  request.target_fd = static_cast<std::uint32_t>(directory.get());
  request.attach_bpf_fd = static_cast<std::uint32_t>(program.get());
  request.attach_type = BPF_CGROUP_DEVICE;
  if (program && ::syscall(SYS_bpf, BPF_PROG_ATTACH, &request, sizeof request) == 0) return {};
  return system_error(errno, "cannot restrict the devices of the cgroup " + cgroup);
}

}  // namespace troupe
