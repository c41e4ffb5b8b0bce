#include "troupe/tokenizer.h"
#include "actors/support/checked.h"
#include "core/os/files.h"
#include "core/text/strings.h"

#include <fmt/core.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "actors/data/text/utf8.h"
#include "actors/data/tokens/byte_level_bpe.h"
#include "actors/data/tokens/package_tokenizer.h"

namespace troupe::data {
namespace {

void check_token(Token token, std::uint32_t size) {
  if (token >= size) throw_invalid("token ID {} is out of range: the vocabulary size is {}", token, size);
}

}  // namespace

struct Tokenizer::State {
  explicit State(std::string its_json) : json(std::move(its_json)) {
    try {
      native.emplace(json);
    } catch (const InvalidArgument& unsupported) {
      reason = unsupported.error().message;
      use_package();
    }
  }

  void use_package() {
    try {
      package.emplace(json);
    } catch (const Failure& failure) {
      throw_invalid("{}; {}", reason, failure.error().message);
    }
  }
  const std::vector<AddedToken>& added() const { return native ? native->form().added : package->added(); }

  std::string json;
  std::optional<ByteLevelBpe> native;
  std::optional<PackageTokenizer> package;  // Used if there is no native tokenizer, for this reason.
  std::string reason;
};

Tokenizer Tokenizer::parse(std::string json) {
  return Tokenizer(std::make_shared<const State>(std::move(json)));
}

Tokenizer Tokenizer::load(const std::string& path) {
  auto text = read_file(path);
  if (!text || text->empty())
    throw_failure(Error(ErrorKind::not_found, fmt::format("cannot read a tokenizer from {}", path)));
  return parse(*text);
}

void Tokenizer::save(const std::string& path) const {
  std::ofstream out(path, std::ios::binary);
  if (!(out << state_->json).flush()) throw_failure(system_error(errno, "cannot write " + path));
}

const std::string& Tokenizer::json() const { return state_->json; }
std::uint32_t Tokenizer::size() const {
  return state_->native ? static_cast<std::uint32_t>(state_->native->form().tokens.size())
                        : state_->package->size();
}

std::vector<Token> Tokenizer::encode(std::string_view text) const {
  std::vector<Token> out;
  out.reserve(text.size() / 4);  // This is typical of English.
  encode(text, out);
  return out;
}

void Tokenizer::encode(std::string_view text, std::vector<Token>& to) const {
  if (state_->native) return state_->native->encode(text, to);
  std::uint64_t end = text.size();
  state_->package->encode(text, {&end, 1}, to);
}

void Tokenizer::encode(std::string_view texts, std::span<std::uint64_t> ends, std::vector<Token>& to) const {
  if (!std::is_sorted(ends.begin(), ends.end()) || (!ends.empty() && ends.back() > texts.size()))
    throw_invalid("encode(): ends must be sorted and at most the size of texts ({})", texts.size());
  state_->native ? state_->native->encode(texts, ends, to) : state_->package->encode(texts, ends, to);
}

const std::string& Tokenizer::bytes(Token token) const {
  check_token(token, size());
  if (state_->native) return state_->native->form().tokens[token];
  auto added = std::ranges::find(state_->added(), token, &AddedToken::token);
  if (added != state_->added().end()) return added->text;
  throw_invalid("only the tokens of byte-level BPE stand for fixed bytes; use decode() with this tokenizer");
}

std::string Tokenizer::decode(std::span<const Token> tokens) const {
  if (state_->package) {
    for (Token token : tokens) check_token(token, size());
    return state_->package->decode(tokens);
  }
  std::string out;
  for (Token token : tokens) out += bytes(token);
  return out;
}

std::optional<Token> Tokenizer::find(std::string_view text) const {
  return state_->native ? state_->native->find(text) : state_->package->find(text);
}

Token Tokenizer::eos_id() const {
  for (const char* name : {"<|endoftext|>", "<|end_of_text|>", "</s>", "<eos>", "[SEP]"})
    for (const AddedToken& one : state_->added())
      if (one.text == name) return one.token;
  std::vector<Token> special, named;
  for (const AddedToken& one : state_->added()) {
    if (!one.is_special) continue;
    std::string letters = text::lowercase(one.text);
    std::erase_if(letters, [](char letter) { return letter < 'a' || letter > 'z'; });
    if (text::is_one_of(letters, {"eos", "endoftext", "endofsentence", "endofsequence"}))
      named.push_back(one.token);
    if (!text::is_one_of(letters, {"s", "bos", "cls", "pad", "unk", "mask"}) &&
        !letters.starts_with("begin") && !letters.starts_with("start"))
      special.push_back(one.token);
  }
  if (named.size() == 1) return named[0];
  if (special.size() == 1) return special[0];
  throw_invalid(special.empty()
                    ? "the tokenizer has no special token to use as the end-of-sequence token"
                    : "the names of the tokenizer's special tokens do not show its end-of-sequence token");
}

std::string TokenReader::add_in_context(Token token) {
  context_.push_back(token);
  std::string text = tokenizer_.decode(context_);
  if (text.size() <= rest_.size() || text.ends_with("\uFFFD")) return {};
  text.erase(0, rest_.size());
  context_.erase(context_.begin(), context_.begin() + static_cast<std::ptrdiff_t>(returned_tokens_));
  returned_tokens_ = context_.size();
  rest_ = tokenizer_.decode(context_);
  return text;
}

std::string TokenReader::add(Token token) {
  if (tokenizer_.state_->package) return add_in_context(token);
  rest_ += tokenizer_.bytes(token);
  std::size_t whole = rest_.size() - unfinished(rest_);
  std::string out = rest_.substr(0, whole);
  rest_.erase(0, whole);
  return out;
}

}  // namespace troupe::data
