// Tokenisers: byte-level BPE, learnt from text or read from a tokenizer.json of the form that Hugging Face's
// library writes. Needs the library troupe::data.
//
//   auto tokeniser = troupe::data::Tokeniser::load("tokenizer.json");
//   std::vector<troupe::data::Token> tokens = tokeniser.encode("some text");
//
// Text stays text: a special token such as <|endoftext|> is never read out of it, as with that library's
// encode_special_tokens. What its post-processor would add is left to the program.
//
// Copies share their tables. Thread: any. Errors: InvalidArgument, NotFound.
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

namespace troupe::data {

using Token = std::uint32_t;

class Tokeniser {
 public:
  static Tokeniser load(const std::string& path);
  static Tokeniser parse(std::string json);  // a file's text
  void save(const std::string& path) const;
  const std::string& json() const;

  // Any bytes: what is no UTF-8 comes back from decode() as it was.
  std::vector<Token> encode(std::string_view text) const;
  void encode(std::string_view text, std::vector<Token>& to) const;  // behind what is there
  // Many texts that lie one after the other, which is faster for short ones. `ends` says where each ends: in
  // `texts` before, in `to` afterwards.
  void encode(std::string_view texts, std::span<std::uint64_t> ends, std::vector<Token>& to) const;
  std::string decode(std::span<const Token> tokens) const;  // InvalidArgument: no such token
  const std::string& bytes(Token token) const;              // that it stands for

  std::uint32_t size() const;                              // all tokens are below it
  std::optional<Token> find(std::string_view text) const;  // the token that is all of this text
  Token end()
      const;  // between texts: <|endoftext|>, </s> or whatever it is called; else the first special one

 private:
  struct State;
  explicit Tokeniser(std::shared_ptr<const State> state) : state_(std::move(state)) {}
  std::shared_ptr<const State> state_;
};

// Learns a tokeniser from text.
class TokeniserLearner {
 public:
  void add(std::string_view text);
  // With that many tokens at most, <|endoftext|> and the 256 bytes among them; fewer where the text has no
  // more pairs that come twice.
  Tokeniser learn(std::uint32_t size) const;

 private:
  std::unordered_map<std::string, std::uint64_t> words_;  // and how often each has come
};

// Gives the text of tokens that come one by one, in whole characters.
class TokenReader {
 public:
  explicit TokenReader(Tokeniser tokeniser) : tokeniser_(std::move(tokeniser)) {}
  std::string add(Token token);  // what is whole now; may be empty

 private:
  Tokeniser tokeniser_;
  std::string rest_;
};

}  // namespace troupe::data
