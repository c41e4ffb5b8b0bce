#include "tests/fuzz/mutate.h"

#include <algorithm>
#include <cctype>
#include <cstring>
#include <string>
#include <string_view>

namespace troupe::fuzz {
namespace {

constexpr std::size_t kLongest = 4096;
constexpr std::uint8_t kBytes[] = {0, 1, 7, 8, 15, 16, 0x7f, 0x80, 0xf8, 0xff};
constexpr std::uint64_t kIntegers[] = {0,          1,          0xffff,     0x7fffffff, 0x80000000, 0xffffffff,
                                       1ULL << 32, 1ULL << 62, 1ULL << 63, ~0ULL >> 1, ~0ULL - 7,  ~0ULL};
constexpr std::string_view kValues[] = {"0",
                                        "1",
                                        "-1",
                                        "2",
                                        "255",
                                        "65536",
                                        "2147483647",
                                        "2147483648",
                                        "4294967295",
                                        "4294967296",
                                        "4611686018427387904",
                                        "9223372036854775807",
                                        "9223372036854775808",
                                        "-9223372036854775808",
                                        "18446744073709551615",
                                        "18446744073709551616",
                                        "0.5",
                                        "-0",
                                        "1e30",
                                        "1e308",
                                        "1e999",
                                        "1e-999",
                                        "NaN",
                                        "null",
                                        "true",
                                        "false",
                                        "\"\"",
                                        "\"a\"",
                                        "[]",
                                        "[[]]",
                                        "[0]",
                                        "[null]",
                                        "[\"\"]",
                                        "{}",
                                        "[{}]",
                                        "{\"a\":0}",
                                        "\"\\u0000\"",
                                        "\"\\ud800\"",
                                        "\"\xff\"",
                                        "\"\xf0\x9f\x98\x80\""};

struct Range {
  std::size_t begin;
  std::size_t size;
};

void replace(Input& input, Range range, std::string_view with) {
  auto begin = input.begin() + static_cast<std::ptrdiff_t>(range.begin);
  auto place = input.erase(begin, begin + static_cast<std::ptrdiff_t>(range.size));
  input.insert(place, with.begin(), with.end());
}

// Returns the first word, number, quoted string or bracketed group at or after `at`. Replacing one of these
// usually keeps the syntax of a text format intact.
Range value_at(std::string_view text, std::size_t at) {
  auto in_word = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-' || c == '.';
  };
  while (at < text.size() && !in_word(text[at]) && text[at] != '[' && text[at] != '{') ++at;
  if (at == text.size()) return {at, 0};
  std::size_t end = at;
  if (!in_word(text[at])) {
    int depth = 0;
    do {
      depth += (text[end] == '[' || text[end] == '{') - (text[end] == ']' || text[end] == '}');
    } while (++end < text.size() && depth > 0);
    return {at, end - at};
  }
  while (at > 0 && in_word(text[at - 1])) --at;
  while (end < text.size() && in_word(text[end])) ++end;
  if (at > 0 && end < text.size() && text[at - 1] == '"' && text[end] == '"') return {at - 1, end - at + 2};
  return {at, end - at};
}

void change(Input& input, std::string_view other, std::mt19937_64& random) {
  if (input.empty()) input.push_back(0);
  std::size_t at = random() % input.size();
  std::size_t rest = input.size() - at;
  std::size_t from = random() % (other.size() + 1);
  std::string_view text = text_of(input);
  switch (random() % 12) {
    case 0:
      input[at] ^= static_cast<std::uint8_t>(1U << random() % 8);
      break;
    case 1:
      input[at] = kBytes[random() % std::size(kBytes)];
      break;
    case 2:
      input[at] = static_cast<std::uint8_t>(random());
      break;
    case 3:
      replace(input, {at, 0}, std::string(1, static_cast<char>(random())));
      break;
    case 4:
      replace(input, {at, 1 + random() % std::min<std::size_t>(16, rest)}, "");
      break;
    case 5: {
      std::string part(text.substr(at, random() % 32));
      replace(input, {random() % input.size(), 0}, part);
      break;
    }
    case 6:
      replace(input, {at, 0}, other.substr(from, 1 + random() % 64));
      break;
    case 7: {
      std::size_t width = std::size_t{2} << random() % 3;
      at -= at % width;
      std::memcpy(&input[at], &kIntegers[random() % std::size(kIntegers)],
                  std::min(width, input.size() - at));
      break;
    }
    case 8:
    case 9:
      replace(input, value_at(text, at), kValues[random() % std::size(kValues)]);
      break;
    case 10: {
      Range value = value_at(other, from);
      replace(input, value_at(text, at), other.substr(value.begin, value.size));
      break;
    }
    default:
      if (random() % 4 == 0) {
        input.resize(at);
        break;
      }
      std::string_view part = text.substr(at, 1 + random() % 8);
      std::string repeated;
      for (std::uint64_t count = 1ULL << random() % 10; count > 0; --count) repeated += part;
      replace(input, {at, 0}, repeated);
  }
}

}  // namespace

void mutate(Input& input, const Input& other, std::mt19937_64& random) {
  std::uint64_t max = 1ULL << random() % 4;
  for (std::uint64_t count = 1 + random() % max; count > 0; --count) change(input, text_of(other), random);
  if (input.size() > kLongest) input.resize(kLongest);
}

}  // namespace troupe::fuzz
