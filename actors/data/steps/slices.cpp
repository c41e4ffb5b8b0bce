#include "actors/data/steps/slices.h"

#include <tbb/parallel_for.h>
#include <tbb/task_arena.h>

#include <algorithm>

namespace troupe::data {
namespace {

constexpr std::size_t kSlicesOfThread = 8;  // Records differ in cost.

}  // namespace

void append_texts(Block& to, const Block& more) {
  std::uint64_t before = to.ends.empty() ? 0 : to.ends.back();
  for (std::uint32_t text : more.left_out)
    to.left_out.push_back(static_cast<std::uint32_t>(to.ends.size()) + text);
  for (std::uint64_t end : more.ends) to.ends.push_back(before + end);
  to.text += more.text;
  to.tokens.insert(to.tokens.end(), more.tokens.begin(), more.tokens.end());
  to.digests.insert(to.digests.end(), more.digests.begin(), more.digests.end());
  to.broken.insert(to.broken.end(), more.broken.begin(), more.broken.end());
  to.records += more.records;
  to.filtered += more.filtered;
  if (!to.failure) to.failure = more.failure;
}

Block in_slices(std::span<RawRecord> records, int threads,
                const std::function<Block(std::span<RawRecord>)>& work) {
#ifdef __SANITIZE_THREAD__  // libtbb is built without the sanitizer, which would report false races.
  threads = 1;
#endif
  std::vector<Block> slices(kSlicesOfThread * static_cast<std::size_t>(threads));
  auto begin = [&](std::size_t slice) { return slice * records.size() / slices.size(); };
  tbb::task_arena(std::min(threads, tbb::this_task_arena::max_concurrency())).execute([&] {
    tbb::parallel_for(std::size_t{0}, slices.size(), [&](std::size_t i) {
      slices[i] = work(records.subspan(begin(i), begin(i + 1) - begin(i)));
    });
  });
  Block out;
  for (const Block& slice : slices) append_texts(out, slice);
  return out;
}

}  // namespace troupe::data
