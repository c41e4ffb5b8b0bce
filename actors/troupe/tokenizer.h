// Tokenizers, trained on text or loaded from a Hugging Face tokenizer.json. Link troupe::data.
//
//   auto tokenizer = troupe::data::Tokenizer::load("tokenizer.json");
//   std::vector<troupe::data::Token> tokens = tokenizer.encode("some text");
//
// Byte-level BPE runs in C++. Other kinds, such as WordPiece and Unigram, run in a Python process with the
// `tokenizers` package. They reject invalid UTF-8, and support bytes() only for added tokens.
//
// Input text is never parsed for special tokens such as <|endoftext|>, as with encode_special_tokens in
// Hugging Face's library. The post-processor is not applied, so the program adds those tokens itself.
//
// Copies share their tables, and const methods are thread-safe. Errors are InvalidArgument and NotFound.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "troupe/detail/library_abi.h"

namespace troupe::data {

using Token = std::uint32_t;

class Tokenizer {
 public:
  static Tokenizer load(const std::string& path);
  static Tokenizer parse(std::string json);  // Takes the contents of a tokenizer.json.
  void save(const std::string& path) const;
  const std::string& json() const;

  // Accepts any bytes. decode() returns invalid UTF-8 unchanged.
  std::vector<Token> encode(std::string_view text) const;
  void encode(std::string_view text, std::vector<Token>& to) const;  // Appends to `to`.
  // Encodes concatenated texts, which is faster for short texts. On entry, `ends` holds the end offset of
  // each text in `texts`. On return, it holds the end offsets in `to`.
  void encode(std::string_view texts, std::span<std::uint64_t> ends, std::vector<Token>& to) const;
  std::string decode(std::span<const Token> tokens) const;  // Throws InvalidArgument for an unknown token.
  const std::string& bytes(Token token) const;              // Returns the bytes that the token represents.

  std::uint32_t size() const;                              // Returns the vocabulary size.
  std::optional<Token> find(std::string_view text) const;  // Returns the single token for exactly this text.
  // Returns the end-of-sequence token, such as <|endoftext|> or </s>, or else the only special token that
  // can be one. Throws InvalidArgument if there is none, or several.
  Token eos_id() const;

 private:
  friend class TokenReader;
  struct State;
  explicit Tokenizer(std::shared_ptr<const State> state) : state_(std::move(state)) {}
  std::shared_ptr<const State> state_;
};

// Trains a tokenizer on text.
class TokenizerTrainer {
 public:
  void add(std::string_view text);
  // The vocabulary includes <|endoftext|> and the 256 bytes. It is smaller than `vocab_size` if no further
  // pair occurs twice in the text.
  Tokenizer train(std::uint32_t vocab_size) const;

 private:
  std::unordered_map<std::string, std::uint64_t> words_;  // The count of each word.
  std::size_t words_after_pruning_ = 0;
};

// Decodes a stream of tokens without splitting characters.
class TokenReader {
 public:
  explicit TokenReader(Tokenizer tokenizer) : tokenizer_(std::move(tokenizer)) {}
  std::string add(Token token);  // Returns the characters that are now complete, which may be none.

 private:
  std::string add_in_context(Token token);

  Tokenizer tokenizer_;
  std::string rest_;
  // Unless tokens stand for fixed bytes, a token is decoded together with the previous ones.
  std::vector<Token> context_;
  std::size_t returned_tokens_ = 0;  // The first tokens of the context, whose text is in `rest_`.
};

}  // namespace troupe::data
