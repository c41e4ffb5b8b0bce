#include "runtime/group/nccl_settings.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <list>
#include <mutex>
#include <vector>

#include "core/os/network_interface.h"
#include "core/os/process.h"

namespace troupe {
namespace {

constexpr const char* kInterfaceVariable = "NCCL_SOCKET_IFNAME";
constexpr const char* kOrderVariable = "NCCL_LAUNCH_ORDER_IMPLICIT";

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
void add_to_environment(const std::string& name, const std::string& value) {
  static std::mutex mutex;
  static auto* texts = new std::list<std::string>;
  static auto* arrays = new std::list<std::vector<char*>>;
  std::lock_guard lock(mutex);
  std::vector<char*>& entries = arrays->emplace_back();
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) entries.push_back(*entry);
  entries.push_back(texts->emplace_back(name + "=" + value).data());
  entries.push_back(nullptr);
  __atomic_store_n(&environ, entries.data(), __ATOMIC_RELEASE);
}

std::optional<std::string> setting_in_files(const std::string& name,
                                            const std::vector<std::string>& environment) {
  const std::string assignment = name + "=";
  for (const std::string& file : nccl_configuration_files(environment)) {
    if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) continue;
    std::ifstream input(file);
    for (std::string line; std::getline(input, line);) {
      if (line.starts_with(assignment)) return line.substr(assignment.size());
    }
  }
  return std::nullopt;
}

std::optional<std::string> configured_setting(const char* name) {
  if (const char* value = std::getenv(name)) return value;
  return setting_in_files(name, overlay_environment({}, {}));
}

}  // namespace

std::optional<std::string> configured_nccl_interface() { return configured_setting(kInterfaceVariable); }

std::optional<std::string> nccl_interface_in_files(const std::vector<std::string>& environment) {
  return setting_in_files(kInterfaceVariable, environment);
}

bool enable_nccl_launch_order() {
  static const bool is_enabled = [] {
    if (auto configured = configured_setting(kOrderVariable)) return *configured == "1";
    add_to_environment(kOrderVariable, "1");
    return true;
  }();
  return is_enabled;
}

void choose_nccl_interface(const std::string& host) {
  static std::once_flag once;
  std::call_once(once, [&] {
    if (configured_nccl_interface()) return;
    std::string interface = interface_of_host(host);
    // A leading "=" asks for this exact name instead of a prefix.
    if (!interface.empty()) add_to_environment(kInterfaceVariable, "=" + interface);
  });
}

}  // namespace troupe
