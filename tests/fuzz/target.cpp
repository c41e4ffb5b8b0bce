#include "tests/fuzz/target.h"

#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

namespace troupe::fuzz {
namespace {

bool accepted = false;

std::vector<Target>& targets() {
  static std::vector<Target> registered;
  return registered;
}

}  // namespace

bool register_target(Target target) noexcept {
  targets().push_back(target);
  return true;
}

const Target& find_target(std::string_view name) {
  std::string names;
  for (const Target& target : targets()) {
    if (target.name == name) return target;
    names.append(" ").append(target.name);
  }
  std::fprintf(stderr, "fuzz: the target must be one of%s, got '%s'\n", names.c_str(),
               std::string(name).c_str());
  std::exit(2);
}

void mark_accepted() { accepted = true; }

bool take_accepted() { return std::exchange(accepted, false); }

void require(bool holds, const char* rule) {
  if (holds) return;
  ::dprintf(2, "fuzz: broken rule: %s\n", rule);
  std::abort();
}

}  // namespace troupe::fuzz

#ifdef TROUPE_LIBFUZZER
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const char* const name = std::getenv("TROUPE_FUZZ_TARGET");
  static const troupe::fuzz::Target& target = troupe::fuzz::find_target(name != nullptr ? name : "");
  target.run({data, size});
  return 0;
}
#endif
