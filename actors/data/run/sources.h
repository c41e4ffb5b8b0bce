// The pieces of all files, in their order. Several files are read ahead, more of them when whoever works on
// the pieces has to wait for the readers.
//
// Owner: the flow. Thread: one at a time. Errors: as Parts; of readers.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/data/read/files.h"
#include "actors/data/run/block.h"
#include "actors/data/run/pace.h"
#include "actors/data/run/reader.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe::data {

class Sources {
 public:
  Sources(std::vector<File> files, detail::Settings settings)
      : files_(std::move(files)), settings_(std::move(settings)) {}
  ~Sources();
  Sources(const Sources&) = delete;
  Sources& operator=(const Sources&) = delete;

  struct Next {
    Piece piece;
    std::uint64_t bytes = 0;  // of the file, that are dealt with after it
    bool begins_file = false;
  };
  // Waits until it is read. `most`: readers that may be at work.
  std::optional<Next> next(std::size_t most);
  std::size_t readers() const { return pace_.readers(); }
  std::uint64_t bytes() const;  // of all files

 private:
  struct Lane {  // a file
    const File* file;
    bool is_free;            // cut anywhere, and read by whoever works on it
    std::uint64_t at = 0;    // the next byte to be given, or the next part to be asked for
    std::uint64_t done = 0;  // bytes that its parts have come from
    bool has_begun = false;
    Layout layout;
    Handle<Reader> reader;
    std::deque<Future<Part>> coming;
  };
  void look_ahead();
  void ask(Lane& lane);
  Next cut(Lane& lane);
  Next take(Lane& lane, std::size_t most);
  void end_first();

  std::vector<File> files_;
  detail::Settings settings_;
  std::size_t opened_ = 0;
  std::deque<Lane> lanes_;
  std::vector<Handle<Reader>> readers_, idle_;
  Pace pace_;
};

}  // namespace troupe::data
