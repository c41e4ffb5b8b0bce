// The pause that the callers of a durable actor see while another build takes it over.
#include <link.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "actors/support/checked.h"
#include "core/os/child_process.h"
#include "core/os/files.h"
#include "core/programs/elf_file.h"
#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

constexpr std::uint64_t kStateBytes = 100'000'000;
constexpr const char* kAccountName = "upgraded";

std::string scratch_path(const char* name) {
  return std::filesystem::temp_directory_path() / (name + std::to_string(::getpid()));
}

// A copy of this program with another build ID counts as another build.
void write_other_build(const std::string& path) {
  std::string_view id;
  ::dl_iterate_phdr(
      [](dl_phdr_info* object, std::size_t, void* out) {
        *static_cast<std::string_view*>(out) = loaded_build_id(*object);
        return 1;
      },
      &id);
  if (id.empty())
    throw_failure(Error(ErrorKind::invalid_argument, "troupe-bench was linked without a build ID"));
  std::string program = checked(read_file("/proc/self/exe"));
  program.at(program.find(id)) ^= 1;
  checked(replace_file(path, program, {.mode = 0700}));
}

}  // namespace

int take_over_account() {
  find<Account>(kAccountName).take_over().get();
  return 0;
}

double durable_upgrade_ms() {
  SpawnOptions other;
  other.executable = scratch_path("troupe-bench-other-");
  other.arguments = {other.executable, "--take-over"};
  for (char** variable = environ; *variable != nullptr; ++variable) other.environment.emplace_back(*variable);
  write_other_build(other.executable);
  auto account = spawn<Account>(ActorOptions().name(kAccountName).detached().durable(Durable()));
  account.call<&Account::fill>(kStateBytes).get();
  ChildProcess upgrade = checked(ChildProcess::spawn(other));
  double longest = 0;
  int calls = 0;
  std::optional<int> status;
  while (!status) {
    status = upgrade.poll();
    double begin = seconds_now();
    if (account.call<&Account::deposit>(1).get() != ++calls) status = 1;
    longest = std::max(longest, seconds_now() - begin);
  }
  account.kill().get();
  std::filesystem::remove(other.executable);
  if (*status != 0)
    throw_failure(Error(ErrorKind::internal, "the upgrade has failed, or has changed the balance"));
  return longest * 1e3;
}

double save_and_load_ms() {
  std::string path = scratch_path("troupe-bench-state-");
  Account saved;
  Account loaded;
  saved.fill(kStateBytes);
  double begin = seconds_now();
  Writer state;
  saved.save(state);
  checked(replace_file(path, {reinterpret_cast<const char*>(state.bytes().data()), state.size()}));
  std::string content = checked(read_file_part(path, 0, state.size()));
  Reader reader(std::as_bytes(std::span(content)));
  loaded.load(reader);
  double seconds = seconds_now() - begin;
  std::filesystem::remove(path);
  return seconds * 1e3;
}

}  // namespace troupe::bench
