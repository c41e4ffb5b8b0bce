// The pieces of all files, in their order. Several files are read ahead, more of them when whoever works on
// the pieces has to wait for the readers.
//
// Owner: the flow. Thread: one at a time. Errors: as Parts; of readers.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/data/read/files.h"
#include "actors/data/run/block.h"
#include "actors/data/run/pace.h"
#include "actors/data/run/reader.h"
#include "troupe/errors.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe::data {

class Sources {
 public:
  // Checks the start of every file, so that an unsupported file is rejected before any work is done.
  Sources(Inputs inputs, detail::Settings settings);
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
  const std::map<Format, std::size_t>& files_by_format() const { return files_by_format_; }
  const std::vector<std::string>& skipped_files() const { return skipped_; }
  // Returns the errors of the damaged files that were skipped since the last call.
  std::vector<std::string> take_damaged_files() { return std::exchange(damaged_, {}); }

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
  // Records the error if damaged files may be skipped, and throws it otherwise.
  void skip_damaged(const InvalidArgument& error);
  void look_ahead();
  void ask(Lane& lane);
  Next cut(Lane& lane);
  Next take(Lane& lane, std::size_t most);
  void end_first();

  std::vector<File> files_;
  std::vector<std::string> skipped_, damaged_;
  std::map<Format, std::size_t> files_by_format_;
  detail::Settings settings_;
  std::size_t opened_ = 0;
  std::deque<Lane> lanes_;
  std::vector<Handle<Reader>> readers_, idle_;
  Pace pace_;
};

}  // namespace troupe::data
