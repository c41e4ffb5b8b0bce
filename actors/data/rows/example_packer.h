// Arranges tokenized records in rows of at most one length. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "troupe/detail/record_steps.h"
#include "troupe/tokenizer.h"

namespace troupe::data {

struct Example {
  std::span<const Token> tokens;
  std::span<const std::uint8_t> loss_mask;  // Empty if all tokens count.
  std::string_view fields;                  // One line of JSON, or empty.
};

struct ExampleRow {  // Without padding.
  std::vector<Token> tokens;
  std::vector<std::uint8_t> loss_mask;
  std::vector<std::uint32_t> starts;  // Of the documents.
  std::string fields;                 // Of the documents that start here.
};

class ExamplePacker {
 public:
  static constexpr std::size_t kMaxOpenRows = 64;
  using OnRow = std::function<void(const ExampleRow&)>;

  ExamplePacker(std::uint32_t length, Packing packing, OnRow on_row)
      : length_(length), packing_(packing), on_row_(std::move(on_row)) {}
  // Unless the packing is `concatenate`, the example must fit in a row.
  void add(const Example& example);
  void finish();

 private:
  std::size_t row_for(std::size_t tokens);
  void close(std::size_t index);

  std::uint32_t length_;
  Packing packing_;
  OnRow on_row_;
  std::vector<ExampleRow> open_;
};

}  // namespace troupe::data
