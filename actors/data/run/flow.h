// One run of a chain: pieces go out to wherever there is room, a few at a time, and blocks come back in the
// order of the files.
//
// Owner and thread: the loop that reads it. Memory: twice as many pieces as the cluster has CPUs, and two
// more, with what has become of them. Errors: of files and functions; InvalidArgument: a broken record, where
// the settings are strict, or all of them are.
#pragma once

#include <chrono>
#include <deque>
#include <fstream>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "actors/data/curate/sieve.h"
#include "actors/data/run/block.h"
#include "actors/data/run/sources.h"
#include "troupe/data.h"
#include "troupe/function.h"
#include "troupe/text.h"

namespace troupe::data {

class Flow {
 public:
  Flow(const detail::Chain& chain, const Tokeniser* tokeniser);

  // The next block with its texts that are no duplicates; none at the end.
  std::optional<Block> next();
  const Report& report() const { return report_; }

 private:
  struct Flight {
    Future<Worked> block;
    std::string path;
    std::uint64_t bytes;
    bool begins_file;
  };
  using Clock = std::chrono::steady_clock;

  void fill();
  void count(Block& block, const Flight& flight);
  void note(BrokenRecord& broken);
  void leave_out_duplicates(Block& block);
  void show(bool is_end);

  detail::Chain chain_;
  Plan plan_;
  Sources sources_;
  FunctionOptions options_;
  std::deque<Flight> flights_;
  std::size_t cpus_ = 1;
  Clock::time_point looked_{}, shown_ = Clock::now(), began_ = Clock::now();
  std::uint64_t line_ = 0;  // of the file, before the next block
  Sieve sieve_;
  std::ofstream aside_;
  Report report_;
  text::StatusLine status_;
};

// The texts of a block.
template <class T, class F>
void each_text(const Block& block, const T& all, F use) {
  std::uint64_t begin = 0;
  for (std::uint64_t end : block.ends) {
    use(typename T::const_pointer(all.data() + begin), end - begin);
    begin = end;
  }
}

}  // namespace troupe::data
