#include "tests/fuzz/target.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

namespace troupe::fuzz {
namespace {

bool accepted = false;

}  // namespace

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
  troupe::fuzz::run({data, size});
  return 0;
}
#endif
