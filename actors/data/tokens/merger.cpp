#include "actors/data/tokens/merger.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace troupe::data {
namespace {

constexpr std::int32_t kNobody = -1;
constexpr std::size_t kShortWord = 64;

using Four = std::int32_t __attribute__((vector_size(16)));
Four four_at(const std::uint32_t* numbers) {
  Four out;
  std::memcpy(&out, numbers, sizeof out);
  return out;
}
Four lesser(Four a, Four b) { return a < b ? a : b; }
std::uint32_t min_of(Four all) {
  return static_cast<std::uint32_t>(std::min(std::min(all[0], all[1]), std::min(all[2], all[3])));
}

struct MergePart {
  Token token;
  std::int32_t before, after;  // The neighbors. A part that has been merged away points to itself.
};

struct Candidate {
  std::uint32_t rank;
  std::int32_t probe;
  Token left, right, made;
  bool operator<(const Candidate& other) const {  // The top of the heap is the earliest merge.
    return rank != other.rank ? rank > other.rank : probe > other.probe;
  }
};

// Buffers that are reused between words.
struct Scratch {
  std::vector<MergePart> parts;
  std::vector<Candidate> heap;
};

}  // namespace

Merger::Merger(const TokenizerConfig& form)
    : merges_(form.merges), slots_(std::bit_ceil(form.merges.size() * 2 + 2), kFree) {
  for (Token i = 0; i < form.tokens.size(); ++i)
    if (form.tokens[i].size() == 1) bytes_[static_cast<unsigned char>(form.tokens[i][0])] = i;
  std::uint32_t rank = 0;
  for (const Merge& merge : form.merges) {
    Probe probe = find_slot(merge.left, merge.right);
    slots_[probe.at] = probe.tag | rank++;
  }
  for (const auto& left : bytes_)
    for (const auto& right : bytes_) of_bytes_.push_back(left && right ? rank_of(*left, *right) : kRanks);
}

std::uint64_t Merger::merge_of(Token left, Token right) const {
  std::uint32_t slot = slots_[find_slot(left, right).at];
  return slot == kFree ? kNone : pair_of(slot & kRanks, merges_[slot & kRanks].made);
}

inline Merger::Probe Merger::home_of(Token left, Token right) const {
  std::uint64_t hash = pair_of(left, right) * 0x9E3779B97F4A7C15U;  // Only its upper half depends on both.
  return {hash >> (std::countl_zero(slots_.size()) + 1), static_cast<std::uint32_t>(hash >> 8) & ~kRanks};
}

Merger::Probe Merger::find_slot(Token left, Token right) const {
  Probe probe = home_of(left, right);
  for (; slots_[probe.at] != kFree; probe.at = (probe.at + 1) & (slots_.size() - 1)) {
    std::uint32_t rank = slots_[probe.at] ^ probe.tag;
    if (rank <= kRanks && merges_[rank].left == left && merges_[rank].right == right) break;
  }
  return probe;
}

std::uint32_t Merger::rank_of(Token left, Token right) const {
  return slots_[find_slot(left, right).at] & kRanks;
}

// Compares only the tags of eight slots, which avoids a branch that waits for memory.
inline std::uint32_t Merger::min_rank_of(Token left, Token right) const {
  Probe home = home_of(left, right);
  if (home.at + 8 > slots_.size()) return rank_of(left, right);
  Four first = four_at(&slots_[home.at]), second = four_at(&slots_[home.at + 4]);
  if (min_of((first == -1) | (second == -1)) == 0)
    return rank_of(left, right);  // No slot is free, so the pair may be in a later one.
  auto ranks = [&](Four slots) {
    return (slots | ((slots ^ static_cast<int>(home.tag)) >> 24 != 0)) & int{kRanks};
  };
  return min_of(lesser(ranks(first), ranks(second)));
}

// For a short word, scanning all pairs is faster than a heap.
void Merger::encode_short(std::string_view word, std::vector<Token>& to) const {
  constexpr std::uint32_t kNoPair = kRanks * kShortWord;
  Token tokens[kShortWord];
  std::uint32_t pairs[kShortWord];  // The rank and position of each adjacent pair. The minimum merges next.
  auto set = [&](std::size_t at, std::uint32_t rank) {
    pairs[at] = static_cast<std::uint32_t>(rank * kShortWord + at);
  };
  std::size_t size = 0, before = 0;
  std::uint64_t left = 0;  // One bit for each token that has not been merged away.
  for (char one : word) {
    auto byte = static_cast<unsigned char>(one);
    if (!bytes_[byte]) continue;
    if (size > 0) set(size - 1, of_bytes_[before << 8 | byte]);
    before = byte;
    left = left << 1 | 1;
    tokens[size++] = *bytes_[byte];
  }
  auto behind = [&](std::size_t at) -> std::size_t {
    return std::countr_zero(left & ~std::uint64_t{1} << at);
  };
  for (;;) {
    std::uint32_t best = kNoPair;
    for (std::size_t i = 0; i + 1 < size; ++i) best = std::min(best, pairs[i]);
    if (best == kNoPair) break;
    std::size_t at = best % kShortWord, gone = behind(at);
    const Merge& merge = merges_[best / kShortWord];
    if (merge.left != tokens[at] || merge.right != tokens[gone]) {
      set(at, rank_of(tokens[at], tokens[gone]));
      continue;
    }
    tokens[at] = merge.made;
    left ^= std::uint64_t{1} << gone;
    pairs[gone] = kNoPair;
    set(at, behind(at) < size ? min_rank_of(merge.made, tokens[behind(at)]) : kRanks);
    if (at == 0) continue;
    std::size_t last = std::bit_width(left & ~(~std::uint64_t{0} << at)) - 1;
    set(last, min_rank_of(tokens[last], merge.made));
  }
  for (; left != 0; left &= left - 1) to.push_back(tokens[std::countr_zero(left)]);
}

void Merger::encode(std::string_view word, std::vector<Token>& to) const {
  if (word.size() <= kShortWord) return encode_short(word, to);
  thread_local Scratch scratch;
  std::vector<MergePart>& parts = scratch.parts;
  std::vector<Candidate>& heap = scratch.heap;
  parts.clear();
  heap.clear();
  std::int32_t size = 0;
  for (char byte : word) {
    const auto& token = bytes_[static_cast<unsigned char>(byte)];
    if (!token) continue;
    parts.push_back({*token, size - 1, size + 1});
    ++size;
  }
  if (size == 0) return;
  parts.back().after = kNobody;
  auto part = [&](std::int32_t at) -> MergePart& { return parts[static_cast<std::size_t>(at)]; };
  auto consider = [&](std::int32_t probe) {
    if (probe == kNobody || part(probe).after == kNobody) return;
    Token left = part(probe).token, right = part(part(probe).after).token;
    std::uint64_t merge = merge_of(left, right);
    if (merge == kNone) return;
    heap.push_back({static_cast<std::uint32_t>(merge >> 32), probe, left, right, static_cast<Token>(merge)});
    std::push_heap(heap.begin(), heap.end());
  };
  for (std::int32_t i = 0; i + 1 < size; ++i) consider(i);
  while (!heap.empty()) {
    std::pop_heap(heap.begin(), heap.end());
    Candidate best = heap.back();
    heap.pop_back();
    MergePart& left = part(best.probe);
    if (left.after == best.probe || left.after == kNobody || left.token != best.left) continue;
    std::int32_t gone = left.after;
    if (part(gone).token != best.right) continue;
    left.token = best.made;
    left.after = part(gone).after;
    part(gone).after = gone;
    if (left.after != kNobody) part(left.after).before = best.probe;
    consider(left.before);
    consider(best.probe);
  }
  for (std::int32_t i = 0; i != kNobody; i = part(i).after) to.push_back(part(i).token);
}

}  // namespace troupe::data
