#include "actors/data/tokens/word_coder.h"

#include <sys/mman.h>

#include <atomic>
#include <utility>

#include "actors/data/tokens/word_memory.h"

namespace troupe::data {
namespace {

std::atomic<std::uint32_t> coders{0};

constexpr std::size_t kWordsAtOnce = 32, kFewTokens = 11;
using ShortWords = WordMemory<16, kFewTokens, 17>;
using LongWords = WordMemory<32, 23, 14>;
struct Memory {  // 10 MiB
  ShortWords short_words;
  LongWords long_words;

  // It is read here and there, which costs less in large pages.
  static constexpr std::align_val_t kPage{2 << 20};
  static void* operator new(std::size_t size) {
    void* room = ::operator new(size, kPage);
    ::madvise(room, size, MADV_HUGEPAGE);
    return room;
  }
  static void operator delete(void* room) { ::operator delete(room, kPage); }
};

struct Word {
  const char* begin;
  std::size_t size;
  ShortWords::Key key;  // of a long one: that of no word
  const ShortWords::Slot* slot;
};

struct Call {
  const WordCoder::Merge& merge;
  std::uint32_t number;
  const char* limit;  // up to which the text may be read
  Memory& memory;
  std::vector<Token>& to;

  [[gnu::noinline]] void look_up(std::span<const Word> words) const {
    Token found[kWordsAtOnce * kFewTokens], *end = found;
    for (const Word& word : words) {
      if (word.slot->has(word.key, number)) {
        std::memcpy(end, word.slot->tokens.data(), sizeof word.slot->tokens);
        end += word.slot->count;
      } else {
        to.insert(to.end(), found, std::exchange(end, found));
        encode_rare({word.begin, word.size});
      }
    }
    to.insert(to.end(), found, end);
  }
  [[gnu::noinline]] void encode_rare(std::string_view word) const {
    if (!LongWords::takes(word)) return merge(word, to);
    auto key = LongWords::key_of(word, limit);
    auto& slot = memory.long_words.place_of(key);
    if (word.size() > kFewTokens && slot.has(key, number)) {
      to.insert(to.end(), slot.tokens.begin(), slot.tokens.begin() + slot.count);
      return;
    }
    std::size_t begin = to.size();
    merge(word, to);
    auto found = std::span(to).subspan(begin);
    if (ShortWords::takes(word)) {
      auto short_key = ShortWords::key_of(word, limit);
      if (memory.short_words.place_of(short_key).keep(short_key, number, found)) return;
    }
    slot.keep(key, number, found);
  }
};

}  // namespace

WordCoder::WordCoder(Merge merge) : merge_(std::move(merge)), number_(++coders) {}

[[gnu::flatten]] void WordCoder::encode(std::string_view text, const Pattern& pattern,
                                        std::vector<Token>& to) const {
  const char* limit = text.data() + text.size();
  std::array<char, 128> line{};  // room behind a short text, whose last words are many of all
  if (text.size() + sizeof(ShortWords::Key) <= line.size()) {
    text = {line.data(), text.copy(line.data(), text.size())};
    limit = line.data() + line.size();
  }
  thread_local const auto memory = std::make_unique<Memory>();
  const Call call{merge_, number_, limit, *memory, to};
  // Some words are found before any is looked up: their places are on their way from memory meanwhile.
  Word words[kWordsAtOnce];
  std::size_t count = 0;
  pattern.cut(text, [&](std::string_view word, bool) {
    auto key = ShortWords::key_of(ShortWords::takes(word) ? word : word.substr(0, 0), limit);
    words[count] = {word.data(), word.size(), key, &call.memory.short_words.place_of(key)};
    __builtin_prefetch(words[count].slot);
    if (++count == kWordsAtOnce) call.look_up({words, std::exchange(count, 0)});
  });
  call.look_up({words, count});
}

}  // namespace troupe::data
