#include "runtime/group/nccl_interface.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <vector>

#include "core/os/network_interface.h"
#include "core/os/process.h"

namespace troupe {
namespace {

constexpr const char* kInterfaceVariable = "NCCL_SOCKET_IFNAME";

std::vector<std::string> nccl_configuration_files(const std::vector<std::string>& environment) {
  std::vector<std::string> files;
  if (auto file = find_variable(environment, "NCCL_CONF_FILE"))
    files.push_back(*file);
  else if (auto home = find_variable(environment, "HOME"))
    files.push_back(*home + "/.nccl.conf");
  files.emplace_back("/etc/nccl.conf");
  return files;
}

// setenv() may free the array that another thread's getenv() is reading, so the array is replaced instead.
void add_to_environment(std::string assignment) {
  static auto* text = new std::string(std::move(assignment));
  static auto* entries = new std::vector<char*>;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) entries->push_back(*entry);
  entries->push_back(text->data());
  entries->push_back(nullptr);
  __atomic_store_n(&environ, entries->data(), __ATOMIC_RELEASE);
}

}  // namespace

std::optional<std::string> configured_nccl_interface() {
  if (const char* value = std::getenv(kInterfaceVariable)) return value;
  return nccl_interface_in_files(overlay_environment({}, {}));
}

std::optional<std::string> nccl_interface_in_files(const std::vector<std::string>& environment) {
  const std::string assignment = std::string(kInterfaceVariable) + "=";
  for (const std::string& file : nccl_configuration_files(environment)) {
    if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) continue;
    std::ifstream input(file);
    for (std::string line; std::getline(input, line);) {
      if (line.starts_with(assignment)) return line.substr(assignment.size());
    }
  }
  return std::nullopt;
}

void choose_nccl_interface(const std::string& host) {
  static std::once_flag once;
  std::call_once(once, [&] {
    if (configured_nccl_interface()) return;
    std::string interface = interface_of_host(host);
    // A leading "=" asks for this exact name instead of a prefix.
    if (!interface.empty()) add_to_environment(std::string(kInterfaceVariable) + "==" + interface);
  });
}

}  // namespace troupe
