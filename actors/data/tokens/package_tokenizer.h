// Runs any tokenizer.json with the Python package `tokenizers`, in the shared Python worker of this process.
//
// Const methods are thread-safe. Errors: as PythonWorker.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "actors/data/tokens/tokenizer_config.h"

namespace troupe::data {

class PackageTokenizer {
 public:
  explicit PackageTokenizer(const std::string& json);  // The string must outlive the object.

  // These have the meaning of the methods of Tokenizer, but reject invalid UTF-8.
  void encode(std::string_view texts, std::span<std::uint64_t> ends, std::vector<Token>& to) const;
  std::string decode(std::span<const Token> tokens) const;
  std::optional<Token> find(std::string_view text) const;
  std::uint32_t size() const { return size_; }
  const std::vector<AddedToken>& added() const { return added_; }

 private:
  const std::string& json_;
  std::string digest_;
  std::uint32_t size_ = 0;
  std::vector<AddedToken> added_;
};

}  // namespace troupe::data
