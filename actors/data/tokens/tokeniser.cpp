#include "troupe/tokeniser.h"

#include <fmt/core.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

#include "actors/data/text/normalise.h"
#include "actors/data/text/utf8.h"
#include "actors/data/tokens/form.h"
#include "actors/data/tokens/merger.h"
#include "actors/data/tokens/pattern.h"
#include "actors/data/tokens/word_coder.h"
#include "troupe/errors.h"
#include "troupe/text.h"

namespace troupe::data {

struct Tokeniser::State {
  explicit State(std::string its_json) : json(std::move(its_json)), form(read_form(json)), merger(form) {
    for (const std::string& one : form.expressions) patterns.emplace_back(one);
    for (Token i = 0; i < form.tokens.size(); ++i) numbers.emplace(form.tokens[i], i);
    std::string all;
    std::vector<std::string> texts;
    for (const AddedToken& one : form.added) {
      added_ids.emplace(one.text, one.token);
      if (!one.is_special && !one.text.empty()) texts.push_back(one.text);
    }
    std::sort(texts.begin(), texts.end(), [](auto& a, auto& b) { return a.size() > b.size(); });
    for (const std::string& one : texts) all += (all.empty() ? "" : "|") + expression_of(one);
    if (!all.empty()) added.emplace(all);
  }

  void cut(std::string_view text, std::size_t level, std::vector<Token>& to) const {
    if (level == patterns.size()) return merge(text, to);
    std::uint64_t end = text.size();
    if (level + 1 == patterns.size()) return words.encode(text, {&end, 1}, patterns.back(), to);
    patterns[level].cut(text, [&](std::string_view piece, bool) { cut(piece, level + 1, to); });
  }
  void merge(std::string_view word, std::vector<Token>& to) const {
    auto whole = form.takes_whole_words ? numbers.find(word) : numbers.end();
    whole != numbers.end() ? to.push_back(whole->second) : merger.encode(word, to);
  }
  void encode_between(std::string_view text, std::vector<Token>& to) const {
    if (!form.begins_with_space || text.empty() || text[0] == ' ') return cut(text, 0, to);
    cut(" " + std::string(text), 0, to);
  }
  void encode(std::string_view text, std::vector<Token>& to) const {
    if (!added) return encode_between(text, to);
    added->cut(text, [&](std::string_view piece, bool is_added) {
      is_added ? to.push_back(added_ids.at(piece)) : encode_between(piece, to);
    });
  }
  bool has_only_words() const {
    return patterns.size() == 1 && !added && !form.begins_with_space && form.normal_forms.empty();
  }

  std::string json;
  TokeniserForm form;
  Merger merger;
  std::vector<Pattern> patterns;
  std::optional<Pattern> added;
  std::unordered_map<std::string_view, Token> numbers;  // by bytes
  std::unordered_map<std::string_view, Token>
      added_ids;  // The vocabulary can have the same bytes under another ID.
  WordCoder words{[this](std::string_view word, std::vector<Token>& to) { merge(word, to); }};
};

Tokeniser Tokeniser::parse(std::string json) {
  return Tokeniser(std::make_shared<const State>(std::move(json)));
}

Tokeniser Tokeniser::load(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream text;
  if (!in || !(text << in.rdbuf()))
    throw_failure(Error(ErrorKind::not_found, fmt::format("cannot read a tokenizer from {}", path)));
  return parse(text.str());
}

void Tokeniser::save(const std::string& path) const {
  std::ofstream out(path, std::ios::binary);
  if (!(out << state_->json).flush()) throw_failure(system_error(errno, "cannot write " + path));
}

const std::string& Tokeniser::json() const { return state_->json; }
std::uint32_t Tokeniser::size() const { return static_cast<std::uint32_t>(state_->form.tokens.size()); }

std::vector<Token> Tokeniser::encode(std::string_view text) const {
  std::vector<Token> out;
  out.reserve(text.size() / 4);  // as English has
  encode(text, out);
  return out;
}

void Tokeniser::encode(std::string_view text, std::vector<Token>& to) const {
  const bool is_whole = is_utf8(text);  // asked once: for each rest it would take quadratic time
  while (!text.empty()) {
    std::size_t good = is_whole ? text.size() : text::valid_utf8_prefix(text);
    std::string_view piece = text.substr(0, good);
    std::string normal;
    for (const std::string& form : state_->form.normal_forms) piece = normal = normal_form(piece, form);
    if (!piece.empty()) state_->encode(piece, to);
    if (good < text.size()) state_->merger.encode(text.substr(good++, 1), to);
    text.remove_prefix(good);
  }
}

void Tokeniser::encode(std::string_view texts, std::span<std::uint64_t> ends, std::vector<Token>& to) const {
  if (!std::is_sorted(ends.begin(), ends.end()) || (!ends.empty() && ends.back() > texts.size()))
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("encode(): ends must be sorted and at most the size of texts ({})", texts.size())));
  auto splits_a_character = [&](std::uint64_t end) {
    return end < texts.size() && (texts[end] & 0xC0) == 0x80;
  };
  if (state_->has_only_words() && is_utf8(texts) &&
      std::none_of(ends.begin(), ends.end(), splits_a_character))
    return state_->words.encode(texts, ends, state_->patterns[0], to);
  std::uint64_t begin = 0;
  for (std::uint64_t& end : ends) {
    encode(texts.substr(begin, end - begin), to);
    begin = std::exchange(end, to.size());
  }
}

const std::string& Tokeniser::bytes(Token token) const {
  if (token >= size())
    throw_failure(
        Error(ErrorKind::invalid_argument,
              fmt::format("token ID {} is out of range: the vocabulary size is {}", token, size())));
  return state_->form.tokens[token];
}

std::string Tokeniser::decode(std::span<const Token> tokens) const {
  std::string out;
  for (Token token : tokens) out += bytes(token);
  return out;
}

std::optional<Token> Tokeniser::find(std::string_view text) const {
  if (auto added = state_->added_ids.find(text); added != state_->added_ids.end()) return added->second;
  auto found = state_->numbers.find(text);
  return found == state_->numbers.end() ? std::nullopt : std::optional(found->second);
}

Token Tokeniser::end() const {
  for (const char* name : {"<|endoftext|>", "<|end_of_text|>", "</s>", "<eos>"})
    for (const AddedToken& one : state_->form.added)
      if (one.text == name) return one.token;
  for (const AddedToken& one : state_->form.added)
    if (one.is_special) return one.token;
  throw_failure(Error(ErrorKind::invalid_argument,
                      "the tokenizer has no special token to use as the end-of-sequence token"));
}

std::string TokenReader::add(Token token) {
  rest_ += tokeniser_.bytes(token);
  std::size_t whole = rest_.size() - unfinished(rest_);
  std::string out = rest_.substr(0, whole);
  rest_.erase(0, whole);
  return out;
}

}  // namespace troupe::data
