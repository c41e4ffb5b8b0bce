#include "actors/data/tokens/word_coder.h"

#include <sys/mman.h>

#include <atomic>
#include <memory>
#include <new>
#include <utility>

#include "actors/data/tokens/bpe_cache.h"

namespace troupe::data {
namespace {

std::atomic<std::uint32_t> coders{0};

constexpr std::size_t kWordsAtOnce = 128;
using ShortWords = BpeCache<16, 19>;
using LongWords = BpeCache<48, 14>;
struct Memory {  // 20 MiB
  ShortWords short_words;
  LongWords long_words;

  // Random access is faster with huge pages.
  static constexpr std::align_val_t kPage{2 << 20};
  static void* operator new(std::size_t size) {
    void* allocation = ::operator new(size, kPage);
    ::madvise(allocation, size, MADV_HUGEPAGE);
    return allocation;
  }
  static void operator delete(void* allocation) { ::operator delete(allocation, kPage); }
};

struct Word {
  const char* begin;
  std::size_t size;
  ShortWords::Key key;  // For a long word, a key that matches no word.
  const ShortWords::Slot* home;
};

struct Call {
  const WordCoder::Merge& merge;
  std::uint32_t number;
  const char* limit;  // The text may be read up to here.
  Memory& memory;
  std::vector<Token>& to;

  // On entry, `ends` holds offsets in `words`. On return, it holds offsets in `to`.
  [[gnu::noinline]] void look_up(std::span<const Word> words, std::span<std::uint64_t> ends) const {
    Token found[kWordsAtOnce * sizeof(ShortWords::Key)];  // Each token has at least one byte.
    std::size_t before[kWordsAtOnce + 1], given = to.size(), count = 0;
    const ShortWords& known = memory.short_words;
    const std::uint32_t own = number;
    for (std::size_t i = 0; i < words.size(); ++i) {
      before[i] = given + count;
      const Word& word = words[i];
      if (const auto* slot = known.find(word.home, word.key, own)) [[likely]] {
        count += known.copy(*slot, found + count);
      } else {
        to.insert(to.end(), found, found + std::exchange(count, 0));
        encode_rare({word.begin, word.size});
        given = to.size();
      }
    }
    to.insert(to.end(), found, found + count);
    before[words.size()] = to.size();
    for (std::uint64_t& end : ends) end = before[end];
  }

  [[gnu::noinline]] void encode_rare(std::string_view word) const {
    if (ShortWords::takes(word)) return encode_with(memory.short_words, word);
    LongWords::takes(word) ? encode_with(memory.long_words, word) : merge(word, to);
  }
  template <class Words>
  void encode_with(Words& known, std::string_view word) const {
    auto key = Words::key_of(word, limit);
    if (const auto* slot = known.find(known.home_of(key), key, number)) {
      Token found[sizeof key];
      to.insert(to.end(), found, found + known.copy(*slot, found));
      return;
    }
    std::size_t begin = to.size();
    merge(word, to);
    known.keep(key, number, std::span(to).subspan(begin));
  }
};

}  // namespace

WordCoder::WordCoder(Merge merge) : merge_(std::move(merge)), number_(++coders) {}

[[gnu::flatten]] void WordCoder::encode(std::string_view texts, std::span<std::uint64_t> ends,
                                        const Pattern& pattern, std::vector<Token>& to) const {
  thread_local const std::unique_ptr<Memory> memory(new Memory);
  const char* limit = texts.data() + texts.size();
  const Call call{merge_, number_, limit, *memory, to};
  const ShortWords& known = memory->short_words;
  // Many words are found before any is looked up, so that their slots are prefetched meanwhile.
  Word words[kWordsAtOnce];
  std::size_t count = 0, begin = 0, done = 0;
  for (std::size_t text = 0; text < ends.size(); ++text) {
    pattern.cut(texts.substr(begin, ends[text] - begin), limit, [&](std::string_view word, bool) {
      auto key = ShortWords::key_of(ShortWords::takes(word) ? word : word.substr(0, 0), limit);
      words[count] = {word.data(), word.size(), key, known.home_of(key)};
      __builtin_prefetch(words[count].home);
      if (++count < kWordsAtOnce) return;
      call.look_up({words, std::exchange(count, 0)}, ends.subspan(done, text - done));
      done = text;
    });
    begin = std::exchange(ends[text], count);
  }
  call.look_up({words, count}, ends.subspan(done));
}

}  // namespace troupe::data
