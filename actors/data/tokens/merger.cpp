#include "actors/data/tokens/merger.h"

#include <algorithm>
#include <bit>

namespace troupe::data {
namespace {

constexpr std::int32_t kNobody = -1;
constexpr std::size_t kShortWord = 64;

struct Part {
  Token token;
  std::int32_t before, after;  // its neighbours; itself: it is part of another now
};

struct Candidate {
  std::uint32_t rank;
  std::int32_t place;
  Token left, right, made;
  bool operator<(const Candidate& other) const {  // the top of a heap is the earliest
    return rank != other.rank ? rank > other.rank : place > other.place;
  }
};

// Kept for the next word.
struct Scratch {
  std::vector<Part> parts;
  std::vector<Candidate> heap;
};

}  // namespace

Merger::Merger(const TokeniserForm& form)
    : merges_(form.merges), slots_(std::bit_ceil(form.merges.size() * 2 + 2), kFree) {
  for (Token i = 0; i < form.tokens.size(); ++i)
    if (form.tokens[i].size() == 1) bytes_[static_cast<unsigned char>(form.tokens[i][0])] = i;
  std::uint32_t rank = 0;
  for (const Merge& merge : form.merges) {
    Place place = place_of(merge.left, merge.right);
    slots_[place.at] = place.tag | rank++;
  }
  for (const auto& left : bytes_)
    for (const auto& right : bytes_) of_bytes_.push_back(left && right ? merge_of(*left, *right) : kNone);
}

std::uint64_t Merger::merge_of(Token left, Token right) const {
  std::uint32_t slot = slots_[place_of(left, right).at];
  return slot == kFree ? kNone : pair_of(slot & kRanks, merges_[slot & kRanks].made);
}

Merger::Place Merger::place_of(Token left, Token right) const {
  std::uint64_t hash = pair_of(left, right) * 0x9E3779B97F4A7C15U;  // only its upper half depends on both
  Place place{hash >> (std::countl_zero(slots_.size()) + 1), static_cast<std::uint32_t>(hash >> 8) & ~kRanks};
  for (; slots_[place.at] != kFree; place.at = (place.at + 1) & (slots_.size() - 1)) {
    std::uint32_t rank = slots_[place.at] ^ place.tag;
    if (rank <= kRanks && merges_[rank].left == left && merges_[rank].right == right) break;
  }
  return place;
}

// A look at all pairs costs less than a heap of them.
void Merger::encode_short(std::string_view word, std::vector<Token>& to) const {
  Token tokens[kShortWord];
  std::uint64_t merges[kShortWord];  // of each with the next: rank and result, so that the least is due
  std::size_t size = 0, before = 0;
  for (char one : word) {
    auto byte = static_cast<unsigned char>(one);
    if (!bytes_[byte]) continue;
    if (size > 0) merges[size - 1] = of_bytes_[before << 8 | byte];
    before = byte;
    merges[size] = kNone;
    tokens[size++] = *bytes_[byte];
  }
  auto consider = [&](std::size_t at) {
    merges[at] = at + 1 < size ? merge_of(tokens[at], tokens[at + 1]) : kNone;
  };
  while (size > 1) {
    auto best = static_cast<std::size_t>(std::min_element(merges, merges + size) - merges);
    if (merges[best] == kNone) break;
    tokens[best] = static_cast<Token>(merges[best]);
    std::copy(tokens + best + 2, tokens + size, tokens + best + 1);
    std::copy(merges + best + 2, merges + size, merges + best + 1);
    --size;
    consider(best);
    if (best > 0) consider(best - 1);
  }
  to.insert(to.end(), tokens, tokens + size);
}

void Merger::encode(std::string_view word, std::vector<Token>& to) const {
  if (word.size() <= kShortWord) return encode_short(word, to);
  thread_local Scratch scratch;
  std::vector<Part>& parts = scratch.parts;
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
  auto part = [&](std::int32_t at) -> Part& { return parts[static_cast<std::size_t>(at)]; };
  auto consider = [&](std::int32_t place) {
    if (place == kNobody || part(place).after == kNobody) return;
    Token left = part(place).token, right = part(part(place).after).token;
    std::uint64_t merge = merge_of(left, right);
    if (merge == kNone) return;
    heap.push_back({static_cast<std::uint32_t>(merge >> 32), place, left, right, static_cast<Token>(merge)});
    std::push_heap(heap.begin(), heap.end());
  };
  for (std::int32_t i = 0; i + 1 < size; ++i) consider(i);
  while (!heap.empty()) {
    std::pop_heap(heap.begin(), heap.end());
    Candidate best = heap.back();
    heap.pop_back();
    Part& left = part(best.place);
    if (left.after == best.place || left.after == kNobody || left.token != best.left) continue;
    std::int32_t gone = left.after;
    if (part(gone).token != best.right) continue;
    left.token = best.made;
    left.after = part(gone).after;
    part(gone).after = gone;
    if (left.after != kNobody) part(left.after).before = best.place;
    consider(left.before);
    consider(best.place);
  }
  for (std::int32_t i = 0; i != kNobody; i = part(i).after) to.push_back(part(i).token);
}

}  // namespace troupe::data
