// Returns the pieces of all input files in order. It reads several files ahead, and more of them if the
// consumer has to wait for the readers.
//
// Owner: SourceBlocks. Thread: one at a time. Errors: those of Parts and of the reader actors.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/data/read/files.h"
#include "actors/data/run/pace.h"
#include "actors/data/run/reader.h"
#include "actors/data/steps/block.h"
#include "troupe/errors.h"
#include "troupe/future.h"
#include "troupe/handle.h"

namespace troupe::data {

// Returns whether a file may be a table, whose rows a task must not process as it reads them, because one
// row group can have most of a dataset.
bool has_tables(const Inputs& inputs, const detail::Settings& settings);
std::uint64_t estimate_pieces(const Inputs& inputs);

class Sources {
 public:
  struct Progress {  // The first pieces of a file, which need not be read.
    std::uint64_t pieces = 0;
    std::uint64_t bytes = 0;
    bool is_complete = false;
  };
  // Checks the start of every file, so that an unsupported file is rejected before any work is done.
  Sources(const Inputs& inputs, detail::Settings settings, std::function<Progress(const File&)> progress_of);
  ~Sources();
  Sources(const Sources&) = delete;
  Sources& operator=(const Sources&) = delete;

  struct Next {
    const File* file = nullptr;  // Valid as long as the sources. For whole files, it stands for a group.
    const std::vector<File>* group = nullptr;
    std::uint64_t number = 0;  // Of the piece in its file.
    bool is_done = false;      // Progress covers it, and the piece has only its ID.
    Piece piece;
    std::uint64_t bytes = 0;  // The bytes of the file that are consumed after this piece.
    bool ends_file = false;
    bool is_damaged = false;
  };
  // Waits until the next piece has been read. `max` limits the number of active readers.
  std::optional<Next> next(std::size_t max);
  std::size_t readers() const { return pace_.readers(); }
  std::uint64_t bytes() const;  // Returns the total size of the files.
  const std::map<Format, std::size_t>& files_by_format() const { return files_by_format_; }
  // Returns the errors of the damaged files that were skipped since the last call.
  std::vector<std::string> take_damaged_files() { return std::exchange(damaged_, {}); }

 private:
  struct Input {
    File file;
    Layout layout;
    Piece::Source source = Piece::Source::part;  // Only a part needs a reader.
    bool is_local = false;
    std::vector<File> group = {};
  };
  struct OpenFile {
    const Input* input = nullptr;
    Progress progress;
    bool has_reader = false;
    std::uint64_t next_piece = 0;
    std::uint64_t next_request = 0;  // The next part that the reader is asked for.
    Handle<Reader> reader;
    std::deque<Future<StoredPart>> coming;
    std::vector<std::uint64_t> unit_bytes;  // Of the row groups or record batches of a table.
    std::uint64_t next_unit = 0;
  };
  // Records the error if damaged files may be skipped, and throws it otherwise.
  void skip_damaged(const InvalidArgument& error);
  void add_group(std::vector<File> group);
  void read_ahead();
  void ask(OpenFile& open_file);
  void cut(const OpenFile& open_file, Next& next) const;
  void cut_table(OpenFile& open_file, Next& next);
  void take(OpenFile& open_file, std::size_t max, Next& next);
  void end_first();

  std::vector<Input> inputs_;
  std::vector<std::string> damaged_;
  std::function<Progress(const File&)> progress_of_;
  std::map<Format, std::size_t> files_by_format_;
  detail::Settings settings_;
  std::size_t opened_ = 0;
  std::deque<OpenFile> open_files_;
  std::vector<Handle<Reader>> readers_, idle_;
  Pace pace_;
};

}  // namespace troupe::data
