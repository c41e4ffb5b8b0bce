// Packs tokenized texts into rows of one length. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "troupe/tokenizer.h"

namespace troupe::data {

// Concatenated rows of one length, with the number of tokens in each that are not padding.
struct RowList {
  std::uint32_t length = 0;
  std::vector<Token> tokens;
  std::vector<std::uint32_t> used;
  std::size_t size() const { return used.size(); }
};

class Packer {
 public:
  // With `pads`, each text starts a new row. Otherwise, texts are concatenated. `end` follows each text.
  Packer(std::uint32_t length, Token end, bool pads) : end_(end), pads_(pads), rows_{length, {}, {}} {}
  void add(std::span<const Token> text);
  void finish();                                                      // Puts the remainder in a last row.
  std::size_t tokens() const { return rows_.size() * rows_.length; }  // Counts only full rows.
  // Removes and returns the full rows.
  RowList take();

 private:
  void fill_up();

  Token end_;
  bool pads_;
  RowList rows_;
};

}  // namespace troupe::data
