#include "actors/serve/process/port.h"

#include <arpa/inet.h>
#include <fmt/core.h>

#include <fstream>
#include <limits>
#include <string>

namespace troupe::serve {
namespace {

// The kernel prints each 32-bit word of an address in the machine's byte order.
bool is_loopback_address(const std::string& hex) {
  auto word = [&](std::size_t index) {
    return ntohl(static_cast<std::uint32_t>(std::stoul(hex.substr(8 * index, 8), nullptr, 16)));
  };
  if (hex.size() == 8) return word(0) >> 24 == 127;
  if (word(0) != 0 || word(1) != 0) return false;
  return (word(2) == 0 && word(3) == 1) || (word(2) == 0xffff && word(3) >> 24 == 127);
}

}  // namespace

bool EnginePort::is_exposed() const {
  constexpr std::string_view kListening = "0A";
  const std::string suffix = fmt::format(":{:04X}", number());
  for (const char* file : {"/proc/net/tcp", "/proc/net/tcp6"}) {
    std::ifstream table(file);
    std::string slot;
    std::string local;
    std::string remote;
    std::string state;
    while (table.ignore(std::numeric_limits<std::streamsize>::max(), '\n') >> slot >> local >> remote >>
           state) {
      if (state == kListening && local.ends_with(suffix) &&
          !is_loopback_address(local.substr(0, local.find(':'))))
        return true;
    }
  }
  return false;
}

}  // namespace troupe::serve
