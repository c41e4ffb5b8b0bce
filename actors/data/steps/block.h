// A task of a pipeline: the plan of its stage, the piece that it works on, and its result. These are plain
// values for any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/data/blocks/row_set.h"
#include "actors/data/curate/near_duplicates.h"
#include "actors/data/read/parts.h"
#include "actors/data/steps/opened_file.h"
#include "troupe/data.h"
#include "troupe/detail/record_steps.h"

namespace troupe::data {

// An n-gram of a reference text, or the whole text (contamination.h).
struct ReferenceGram {
  std::uint64_t hash = 0;
  std::uint32_t text = 0;
  std::uint32_t needed = 0;  // A record that has this many of the text's n-grams is contaminated.
};

// A function of troupe.data, as the Python package has encoded it.
struct PythonCode {
  std::string id;  // It is new for each run.
  std::string bytes;
  std::vector<ObjectRef<std::string>> attachments;
};

struct PlannedStep {
  detail::RecordStep step;
  ObjectRef<std::vector<ReferenceGram>> reference = {};  // Of a decontaminate step.
  PythonCode code = {};
};

struct Plan {
  // Steps in C++ parse each record, so their blocks are smaller.
  std::size_t block_bytes() const { return settings.is_plain ? kPart : 4 * kPart; }

  detail::Settings settings;
  std::vector<PlannedStep> steps = {};
  std::vector<detail::Step> text_steps = {};  // Those of the step `texts`.
  ObjectRef<std::string> tokenizer = {};      // Its JSON, if C++ can run it.
  bool is_cached = false;
};

// Gives each row a random key that follows from its position, and drops those above the limit.
struct Keying {
  std::uint64_t seed = 0, first_position = 0, max_key = UINT64_MAX;
};

// Divides rows among the tasks that will order them.
struct Partitioning {
  std::uint64_t count = 1;
  std::uint64_t max_key = UINT64_MAX;  // Without boundaries, the range of the keys is divided evenly.
  Selection boundaries = {};           // There is one fewer than `count`, in the order of the sort.
  // Whether each boundary precedes the rows that equal it, which lets a frequent key fill several partitions.
  std::vector<std::uint8_t> earlier = {};
};

struct Piece {
  enum class Source : std::uint8_t { rows, slices, lines, part, table, files };

  Source source = Source::rows;
  std::uint64_t id = 0;  // Of a piece of input. It is the same in every run.
  double bytes = 0;      // An estimate of the decoded size.
  std::vector<File> files = {};
  std::uint64_t begin = 0, end = 0;  // The bytes of lines, or the row groups or record batches of a table.
  Part part = {};                    // Without its text. The layout also has the format of a table.
  ObjectRef<std::string> text = {};  // Of the part.
  Selection rows = {};
  std::vector<ObjectSlice<char>> slices = {};
  std::string order = {};  // The settings of a sort. Without them, slices are ordered by their random keys.
  std::optional<Keying> keying = {};
  std::optional<Partitioning> partitioning = {};
  bool is_whole = false;  // Its rows stay together in later stages.
};

struct BadRecord {
  Origin origin;
  std::string problem, text;
  std::size_t step = 0;  // An index into Block::steps.
};

// The first exception of a function.
struct StepFailure {
  Origin origin;
  std::string problem;
  std::string traceback = {}, pickle = {};  // Of a Python function.
};

// A file that a task has written.
struct Shard {
  std::string name;       // In the staging directory.
  std::string directory;  // Its partition, such as year=2026, or empty.
  std::string schema;     // A digest.
  std::vector<std::string> irregular_columns;
};

struct Block {
  // The results of a pipeline of texts, and of a tokenize step, for which `text` has the kept fields.
  std::string text;
  std::vector<Token> tokens;
  std::vector<std::uint64_t> ends;  // The end offset of each text.
  std::vector<std::uint64_t> token_ends;
  std::vector<std::uint8_t> loss_mask;  // One value for each token, or empty if all are 1.
  // Deduplicator::width() digests for each row or text. A text that a later step has dropped keeps its
  // digests, because other texts may duplicate it.
  std::vector<Digest> digests;
  std::vector<std::uint32_t> left_out;  // The indices of those dropped texts.
  std::vector<std::string> samples;     // Encoded rows with the keys of a sort.
  std::vector<Shard> shards;

  // These members refer to objects.
  Selection rows;
  std::vector<ObjectSlice<char>> slices;               // One for each partition.
  std::vector<ObjectRef<std::string>> shard_contents;  // If the task cannot reach the staging directory.

  std::uint64_t records = 0, filtered = 0, lines = 0;
  std::vector<BadRecord> broken;
  std::optional<StepFailure> failure;
  std::string damage;  // Why the rest of a table cannot be read.
  std::vector<std::string> warnings;
  std::vector<OpenedFile> opened_files;
  // These have an entry for opening the piece, and then one for each step of the plan.
  std::vector<StepReport> steps;
  std::vector<double> seconds;
  std::vector<std::string> field_names;  // Of the step's first input record.

  // The driver sets these members.
  std::uint64_t input_bytes = 0;
  bool ends_file = false;
  bool is_whole = false;  // As in Piece.
};

inline std::string_view text_at(const Block& block, std::size_t index) {
  std::uint64_t begin = index == 0 ? 0 : block.ends[index - 1];
  return std::string_view(block.text).substr(begin, block.ends[index] - begin);
}

// Separates what can be stored in an object or a file from what cannot.
inline void swap_references(Block& a, Block& b) {
  std::swap(a.rows, b.rows);
  std::swap(a.slices, b.slices);
  std::swap(a.shard_contents, b.shard_contents);
}

}  // namespace troupe::data
