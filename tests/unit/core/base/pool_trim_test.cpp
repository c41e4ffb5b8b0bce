#include "core/base/pool_trim.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <thread>
#include <vector>

#include "core/base/pool.h"

namespace troupe {
namespace {

TEST(PoolTrim, ReachesAThreadThatOnlyFrees) {
  constexpr std::size_t kBytes = 1024, kBlocks = 3000;
  std::vector<void*> blocks(kBlocks);
  std::size_t before = ::mallinfo2().uordblks;
  for (void*& block : blocks) block = pool_allocate(kBytes);
  if (::mallinfo2().uordblks == before) {
    for (void* block : blocks) pool_free(block, kBytes);
    GTEST_SKIP() << "a sanitizer has replaced malloc";
  }
  for (std::size_t i = 0; i < kBlocks; ++i) {
    if (i == kBlocks - 100) std::thread(pool_trim).join();
    pool_free(blocks[i], kBytes);
  }
  EXPECT_LT(::mallinfo2().uordblks, before + 500 * kBytes);
}

}  // namespace
}  // namespace troupe
