// Tokenizer files. The first line of an input is a tokenizer.json, and the rest is a text to encode.
#include <algorithm>
#include <bitset>
#include <optional>
#include <string>

#include "actors/data/tokens/byte_level_bpe.h"
#include "tests/fuzz/target.h"
#include "troupe/errors.h"

namespace troupe::fuzz::tokenizer_target {
namespace {

using data::Token;

// An ID of six to eight digits is valid, but its table of tokens takes seconds to fill.
bool may_have_large_id(std::string_view json) {
  constexpr std::string_view kDigits = "0123456789";
  for (std::size_t at = 0; (at = json.find_first_of(kDigits, at)) != std::string_view::npos;) {
    std::size_t digits = std::min(json.find_first_not_of(kDigits, at), json.size()) - at;
    if (digits >= 6 && digits <= 8) return true;
    at += digits;
  }
  return false;
}

// A file may normalize the text, lack some bytes, or give two tokens the same ID.
bool is_lossless(const data::TokenizerConfig& form, std::string_view text) {
  std::bitset<256> known;
  for (const std::string& token : form.tokens)
    if (token.size() == 1) known.set(static_cast<unsigned char>(token[0]));
  auto is_known = [&](unsigned char byte) { return known[byte]; };
  auto joins = [&](const data::Merge& merge) {
    return form.tokens.at(merge.made) == form.tokens.at(merge.left) + form.tokens.at(merge.right);
  };
  auto has_own_id = [&](const data::AddedToken& added) { return form.tokens.at(added.token) == added.text; };
  return form.normal_forms.empty() && !form.begins_with_space && std::ranges::all_of(text, is_known) &&
         std::ranges::all_of(form.merges, joins) && std::ranges::all_of(form.added, has_own_id);
}

void check_encoding(const data::ByteLevelBpe& bpe, std::string_view text) {
  std::vector<Token> tokens;
  bpe.encode(text, tokens);
  std::string decoded;
  for (Token token : tokens) {
    require(token < bpe.form().tokens.size(), "every token is in the vocabulary");
    decoded += bpe.form().tokens[token];
  }
  if (is_lossless(bpe.form(), text)) require(decoded == text, "decoding restores the text");

  std::vector<std::uint64_t> ends{text.size() / 2, text.size()};
  std::vector<Token> separately;
  bpe.encode(text.substr(0, ends[0]), separately);
  std::size_t first_count = separately.size();
  bpe.encode(text.substr(ends[0]), separately);
  std::vector<Token> together;
  bpe.encode(text, ends, together);
  require(together == separately && ends[0] == first_count && ends[1] == together.size(),
          "a batch has the tokens of its texts");
}

void check_decoding(const data::Tokenizer& tokenizer, std::string_view text) {
  std::vector<Token> tokens = tokenizer.encode(text);
  data::TokenReader reader(tokenizer);
  std::string streamed;
  for (Token token : tokens) streamed += reader.add(token);
  std::string decoded = tokenizer.decode(tokens);
  require(decoded.starts_with(streamed) && decoded.size() - streamed.size() <= 3,
          "streaming holds back only an incomplete character");
  require(tokenizer.eos_id() < tokenizer.size(), "the end-of-sequence token is in the vocabulary");
}

Input seed(const std::string& fields, const std::string& model_fields, const std::string& text) {
  return input_of("{" + fields + R"(,"model":{)" + model_fields +
                  R"(,"vocab":{"a":0,"b":1,"Ġ":2,"1":3,"Ã":4,"©":5,"ab":6,"Ġab":7,"aa":8,"Ã©":9}}})" + "\n" +
                  text);
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  std::string_view text = text_of(input);
  std::string json(text.substr(0, text.find('\n')));
  text.remove_prefix(std::min(json.size() + 1, text.size()));
  if (may_have_large_id(json)) return;
  try {
    data::ByteLevelBpe bpe(json);
    mark_accepted();
    check_encoding(bpe, text);
    // Tokenizer::parse() comes second, because it starts Python for a file that ByteLevelBpe rejects.
    if (input.size() % 4 == 0) check_decoding(data::Tokenizer::parse(json), text);
  } catch (const InvalidArgument&) {
    return;
  }
}

std::vector<Input> seeds() {
  std::string bytes = R"({"type":"ByteLevel","add_prefix_space":false,"use_regex":false})";
  auto split = [&](const std::string& pattern) {
    return R"("pre_tokenizer":{"type":"Sequence","pretokenizers":[{"type":"Split","behavior":"Isolated","pattern":)" +
           pattern + R"(},{"type":"Digits","individual_digits":true},)" + bytes + "]}";
  };
  std::string merges = R"("type":"BPE","merges":["a b","Ġ ab","a a","Ã ©"])";
  std::string text = "ab aab é11 abé " + std::string(70, 'a') + " ababababababababab";
  return {
      seed(R"("pre_tokenizer":{"type":"ByteLevel","add_prefix_space":false})", merges, text),
      seed(
          R"("added_tokens":[{"id":10,"content":"</s>","special":true},{"id":11,"content":"a1","lstrip":false}],)"
          R"("normalizer":{"type":"Sequence","normalizers":[{"type":"NFKD"},{"type":"NFC"}]},)"
          R"("pre_tokenizer":{"type":"ByteLevel"})",
          R"("merges":[["a","b"],["a","a"]],"ignore_merges":true,"dropout":null)", "ba1 </s> ﬁé\xff\xc3 ab"),
      seed(split(R"({"Regex":"(?i:'s|'t)|[^\\r\\n\\p{L}\\p{N}]?\\p{L}+|\\p{N}{1,3}|\\s+(?!\\S)|\\s+"})"),
           merges, text),
      seed(split(R"({"Regex":"\\p{Han}|[]\\x{41}-\\x{5a}]|(?<=a)b\\v?|\\P{^Lu}|(a|é)\\1|\\D."})"), merges,
           text),
      seed(split(R"({"String":"b."})"), merges, text)};
}

const bool kIsRegistered = register_target({"tokenizer", run, seeds});

}  // namespace troupe::fuzz::tokenizer_target
