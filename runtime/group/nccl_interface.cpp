#include "runtime/group/nccl_interface.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <mutex>
#include <vector>

#include "core/os/network_interface.h"

namespace troupe {
namespace {

constexpr const char* kInterfaceVariable = "NCCL_SOCKET_IFNAME";

bool is_interface_configured() {
  if (std::getenv(kInterfaceVariable) != nullptr) return true;
  std::vector<std::string> files{"/etc/nccl.conf"};
  if (const char* file = std::getenv("NCCL_CONF_FILE"))
    files.emplace_back(file);
  else if (const char* home = std::getenv("HOME"))
    files.push_back(std::string(home) + "/.nccl.conf");
  for (const std::string& file : files) {
    std::ifstream input(file);
    for (std::string line; std::getline(input, line);) {
      if (line.starts_with(std::string(kInterfaceVariable) + "=")) return true;
    }
  }
  return false;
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

void choose_nccl_interface(const std::string& host) {
  static std::once_flag once;
  std::call_once(once, [&] {
    if (is_interface_configured()) return;
    std::string interface = interface_of_host(host);
    // A leading "=" asks for this exact name instead of a prefix.
    if (!interface.empty()) add_to_environment(std::string(kInterfaceVariable) + "==" + interface);
  });
}

}  // namespace troupe
