// What is done with a piece of a file, wherever there is room: all steps of a chain at once. What a step says
// of a text depends on that alone, so duplicates may be left out behind all steps, where all texts come
// together.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "actors/data/curate/near.h"
#include "actors/data/read/parts.h"
#include "troupe/data.h"
#include "troupe/object.h"

namespace troupe::data {

struct Plan {
  std::vector<detail::Step> steps;
  ObjectRef<std::string> tokeniser;  // its JSON; of nothing: texts stay texts
  int threads = 1;                   // that share a piece
};

struct Piece {
  std::string path;
  std::uint64_t begin = 0, end = 0;  // of a file that is cut anywhere; else 0, and the text is in `part`
  Part part;
};

// The texts of a piece, one after the other.
struct Block {
  std::string text;
  std::vector<Token> tokens;
  std::vector<std::uint64_t> ends;  // of each text in these
  // Sieve::width() for each text. One that a later step has left out is here too, without its words: others
  // may be like it.
  std::vector<Digest> digests;
  std::vector<std::uint32_t> left_out;  // which those are
  std::uint64_t records = 0, filtered = 0, lines = 0;
  std::vector<BrokenRecord> broken;  // with the line in the piece
};

struct Worked {
  Block block;
  std::optional<Piece> too_large;  // the block is, for a message, and is not here: ask work_large()
};

// Thread: any. Errors: what is wrong with the file or the tokeniser.
Worked work(const Plan& plan, const Piece& piece);
ObjectRef<Block> work_large(const Plan& plan, const Piece& piece);

}  // namespace troupe::data
