// Trains BPE by repeatedly merging the most frequent pair of tokens (Sennrich, Haddow, Birch 2016).

#include <algorithm>
#include <queue>
#include <unordered_map>
#include <utility>

#include "actors/data/tokens/alphabet.h"
#include "actors/data/tokens/pattern.h"
#include "actors/data/tokens/tokenizer_config.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

constexpr const char* kEnd = "<|endoftext|>";
constexpr std::uint32_t kBytes = 256;
constexpr std::size_t kMaxWords = 4'000'000, kLongestWord = 256;  // Longer words are ignored.

struct CountedWord {
  std::vector<Token> parts;
  std::int64_t count = 0;
};

struct Use {
  std::int64_t count = 0;
  std::vector<std::uint32_t> words;  // The words that have contained the pair.
};

struct Best {
  std::int64_t count;
  std::pair<Token, Token> pair;
  bool operator<(const Best& other) const {
    return count != other.count ? count < other.count : pair > other.pair;
  }
};

struct HashPair {
  std::size_t operator()(const std::pair<Token, Token>& pair) const {
    return (std::size_t{pair.first} << 32 | pair.second) * 0x9E3779B97F4A7C15U >> 8;
  }
};

class Learning {
 public:
  explicit Learning(const std::unordered_map<std::string, std::uint64_t>& words) {
    // The bytes are ordered by their characters, as in other implementations.
    std::vector<std::string> bytes(kBytes);
    for (std::uint32_t i = 0; i < kBytes; ++i) bytes[i] = static_cast<char>(i);
    std::sort(bytes.begin(), bytes.end(), [](auto& a, auto& b) { return written(a) < written(b); });
    tokens_.emplace_back(kEnd);
    for (std::string& byte : bytes) add(std::move(byte));
    std::vector<std::pair<std::string, std::uint64_t>> sorted(words.begin(), words.end());
    std::sort(sorted.begin(), sorted.end());  // This makes the result deterministic.
    for (auto& [text, count] : sorted) {
      CountedWord& word = words_.emplace_back();
      word.count = static_cast<std::int64_t>(count);
      for (char byte : text) word.parts.push_back(numbers_.at({byte}));
      for (std::size_t i = 1; i < word.parts.size(); ++i) note(word, word.parts[i - 1], word.parts[i], 1);
    }
    push();
  }

  std::string learn(std::uint32_t size) {
    while (tokens_.size() < size && !best_.empty()) {
      Best top = best_.top();
      best_.pop();
      Use& use = uses_[top.pair];
      if (use.count < 2) continue;
      if (use.count != top.count) {
        best_.push({use.count, top.pair});
        continue;
      }
      Token made = add(tokens_[top.pair.first] + tokens_[top.pair.second]);
      merges_.push_back({top.pair.first, top.pair.second, made});
      use.count = 0;
      for (std::uint32_t word : std::exchange(use.words, {})) merge(words_[word], merges_.back());
      push();
    }
    return write_config(tokens_, merges_);
  }

 private:
  // Two merges may produce the same token.
  Token add(std::string bytes) {
    auto [place, is_new] = numbers_.emplace(std::move(bytes), static_cast<Token>(tokens_.size()));
    if (is_new) tokens_.push_back(place->first);
    return place->second;
  }

  void note(const CountedWord& word, Token left, Token right, int times) {
    Use& use = uses_[{left, right}];
    use.count += word.count * times;
    if (times < 0) return;
    auto number = static_cast<std::uint32_t>(&word - words_.data());
    if (use.words.empty() || use.words.back() != number) use.words.push_back(number);
    changed_.emplace_back(left, right);
  }

  void push() {
    std::sort(changed_.begin(), changed_.end());
    changed_.erase(std::unique(changed_.begin(), changed_.end()), changed_.end());
    for (auto& pair : changed_) best_.push({uses_[pair].count, pair});
    changed_.clear();
  }

  void merge(CountedWord& word, const Merge& by) {
    auto& parts = word.parts;
    for (std::size_t i = 0; i + 1 < parts.size(); ++i) {
      if (parts[i] != by.left || parts[i + 1] != by.right) continue;
      if (i > 0) note(word, parts[i - 1], by.left, -1);
      if (i + 2 < parts.size()) note(word, by.right, parts[i + 2], -1);
      parts[i] = by.made;
      parts.erase(parts.begin() + static_cast<std::ptrdiff_t>(i) + 1);
      if (i > 0) note(word, parts[i - 1], by.made, 1);
      if (i + 1 < parts.size()) note(word, by.made, parts[i + 1], 1);
    }
  }

  std::vector<std::string> tokens_;
  std::unordered_map<std::string, Token> numbers_;
  std::vector<Merge> merges_;
  std::vector<CountedWord> words_;
  std::unordered_map<std::pair<Token, Token>, Use, HashPair> uses_;
  std::vector<std::pair<Token, Token>> changed_;
  std::priority_queue<Best> best_;
};

}  // namespace

void TokenizerTrainer::add(std::string_view text) {
  static const Pattern words{std::string(kWords)};
  words.cut(text, [this](std::string_view word, bool) {
    if (word.size() <= kLongestWord) ++words_[std::string(word)];
  });
  // The table grows by half between two scans, so the total time is linear.
  if (words_.size() <= std::max(kMaxWords, words_after_pruning_ + words_after_pruning_ / 2)) return;
  std::erase_if(words_, [](const auto& word) { return word.second == 1; });
  words_after_pruning_ = words_.size();
}

Tokenizer TokenizerTrainer::train(std::uint32_t vocab_size) const {
  if (vocab_size <= kBytes)
    throw_invalid("the vocabulary size must be > 256 because it includes all bytes, got {}", vocab_size);
  return Tokenizer::parse(Learning(words_).learn(vocab_size));
}

}  // namespace troupe::data
