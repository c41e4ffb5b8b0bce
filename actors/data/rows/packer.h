// Texts of tokens become rows of one length. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "troupe/tokeniser.h"

namespace troupe::data {

// Rows of one length, one after the other, and how many tokens of each are of texts.
struct RowList {
  std::uint32_t length = 0;
  std::vector<Token> tokens;
  std::vector<std::uint32_t> used;
  std::size_t size() const { return used.size(); }
};

class Packer {
 public:
  // `pads`: each text begins a row; else it goes on in the last one. `end` comes behind each text.
  Packer(std::uint32_t length, Token end, bool pads) : end_(end), pads_(pads), rows_{length, {}, {}} {}
  void add(std::span<const Token> text);
  void finish();                                                      // the last row has what is left
  std::size_t tokens() const { return rows_.size() * rows_.length; }  // in the rows that are full
  // The rows that are full; they are the caller's now.
  RowList take();

 private:
  void fill_up();

  Token end_;
  bool pads_;
  RowList rows_;
};

}  // namespace troupe::data
