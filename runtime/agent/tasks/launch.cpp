#include "runtime/agent/tasks/launch.h"

#include <sys/mman.h>
#include <sys/stat.h>

#include <cerrno>
#include <concepts>
#include <string_view>

#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

struct LaunchEncoder {
  std::string bytes;

  void field(std::int64_t value) { bytes.append(reinterpret_cast<const char*>(&value), sizeof value); }
  void field(const std::string& value) {
    field(std::ssize(value));
    bytes += value;
  }
  template <class T>
  void field(const std::vector<T>& values) {
    field(std::ssize(values));
    for (const T& value : values) field(value);
  }
  void field(const std::optional<Account>& account) {
    field(account.has_value());
    if (!account) return;
    field(account->uid);
    field(account->gid);
    field(account->groups);
  }
  void field(const std::optional<slurm::SubmittedScript>& script) {
    field(script ? std::vector{to_entry(*script)} : std::vector<std::string>());
  }
};

struct LaunchDecoder {
  std::string_view rest;

  std::int64_t number() {
    std::int64_t value = 0;
    rest.remove_prefix(rest.copy(reinterpret_cast<char*>(&value), sizeof value));
    return value;
  }
  template <std::integral T>
  void field(T& value) {
    value = static_cast<T>(number());
  }
  void field(std::string& value) {
    auto size = static_cast<std::size_t>(number());
    value = rest.substr(0, size);
    rest.remove_prefix(value.size());
  }
  template <class T>
  void field(std::vector<T>& values) {
    values.resize(static_cast<std::size_t>(number()));
    for (T& value : values) field(value);
  }
  void field(std::optional<Account>& account) {
    if (number() == 0) return;
    field(account.emplace().uid);
    field(account->gid);
    field(account->groups);
  }
  void field(std::optional<slurm::SubmittedScript>& script) {
    std::vector<std::string> entries;
    field(entries);
    script = slurm::take_submitted_script(entries);
  }
};

template <class Coder, class L>
void code_launch(Coder& coder, L& launch) {
  auto fields = [&coder](auto&... values) { (coder.field(values), ...); };
  fields(launch.directory, launch.node_name, launch.head, launch.token);
  fields(launch.owner_directory, launch.account, launch.cgroup, launch.cpu_units, launch.denied_devices);
  fields(launch.command, launch.environment, launch.processes, launch.first_rank, launch.keeps_last_lines);
  fields(launch.workdir, launch.tree, launch.tree_parent, launch.output_file, launch.error_file,
         launch.appends);
  fields(launch.cpus, launch.has_gpus, launch.requirements, launch.image, launch.temporary_directory);
  fields(launch.slurm, launch.only_holds_node, launch.refusal);
  fields(launch.grace_ms, launch.time_limit_ms, launch.agent_timeout_ms, launch.memory_limit);
  fields(launch.is_interactive, launch.is_attached, launch.has_terminal);
}

}  // namespace

Result<UniqueFd> store_launch(const Launch& launch) {
  LaunchEncoder encoder;
  code_launch(encoder, launch);
  UniqueFd file(::memfd_create("troupe-launch", MFD_CLOEXEC));
  if (file && write_fully(file.get(), encoder.bytes)) return file;
  return system_error(errno, "cannot pass the command to its supervisor");
}

Result<Launch> load_launch(int file) {
  struct stat info{};
  if (::fstat(file, &info) != 0) return system_error(errno, "cannot read the command");
  std::string bytes(static_cast<std::size_t>(info.st_size), '\0');
  if (::pread(file, bytes.data(), bytes.size(), 0) != info.st_size)
    return system_error(errno, "cannot read the command");
  Launch launch;
  LaunchDecoder decoder{bytes};
  code_launch(decoder, launch);
  return launch;
}

}  // namespace troupe::node_tasks
