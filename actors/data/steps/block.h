// What is done with a piece of a file, wherever there is room: all steps of a chain at once. What a step says
// of a text depends on that alone, so duplicates may be left out behind all steps, where all texts come
// together.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/data/curate/near_duplicates.h"
#include "actors/data/read/parts.h"
#include "troupe/data.h"
#include "troupe/detail/record_steps.h"
#include "troupe/object.h"

namespace troupe::data {

struct Plan {
  std::vector<detail::Step> steps;
  ObjectRef<std::string> tokenizer;              // its JSON; of nothing: texts stay texts
  int threads = 1;                               // that share a piece
  std::vector<detail::RecordStep> record_steps;  // These replace `steps` if the records have fields.
};

struct Piece {
  std::string path;
  std::uint64_t begin = 0, end = 0;  // of a file that is cut anywhere; else 0, and the text is in `part`
  Part part;
};

struct Origin {
  std::uint32_t file = 0;
  std::uint64_t line = 0;  // Starts at 0. A worker gives the line in its piece.
};

// The texts of a piece, one after the other.
struct Block {
  std::string text;
  std::vector<Token> tokens;
  std::vector<std::uint64_t> ends;  // of each text in these
  // Deduplicator::width() for each text. One that a later step has left out is here too, without its words:
  // others may be like it.
  std::vector<Digest> digests;
  std::vector<std::uint32_t> left_out;  // which those are
  std::uint64_t records = 0, filtered = 0, lines = 0;
  std::vector<BrokenRecord> broken;  // with the line in the piece
  std::uint64_t input_bytes = 0;
  bool ends_file = false;
  std::vector<std::string> warnings;

  // These members are used for records with fields. `text` then holds JSON Lines, and `ends` refers to it.
  std::vector<Origin> origins;
  std::vector<std::uint64_t> token_ends;
  std::vector<std::uint8_t> loss_mask;  // One value for each token, or empty if all are 1.
  std::vector<StepReport> steps;        // For reading, and then for each step of the plan.
  std::string schema;                   // The column types of the input file or of a map_batches step.
};

struct Worked {
  Block block;
  bool is_too_large = false;  // The block does not fit in a message, so work_large() must compute it.
};

// Returns the parsed tokenizer. The last one is cached. Thread-safe.
Tokeniser tokenizer_of(const ObjectRef<std::string>& json);

// Thread: any. Errors: what is wrong with the file or the tokeniser.
Worked work(const Plan& plan, const Piece& piece);
ObjectRef<Block> work_large(const Plan& plan, const Piece& piece);

}  // namespace troupe::data
