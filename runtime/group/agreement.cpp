#include "runtime/group/agreement.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

namespace troupe {
namespace {

constexpr std::size_t kMostText = 512;  // of a fault

std::size_t padded(std::size_t bytes) { return (bytes + 63) / 64 * 64; }

}  // namespace

Agreement::Agreement(Mesh& mesh, int rank, int size)
    : mesh_(mesh),
      rank_(rank),
      size_(size),
      small_(std::min(kMostBytes, kMostBytesOfAll / static_cast<std::size_t>(size))),
      block_(sizeof(CheckHeader) + padded(std::max({small_, static_cast<std::size_t>(size) * 8, kMostText}))),
      blocks_(static_cast<std::size_t>(size)),
      memory_(std::make_unique_for_overwrite<std::byte[]>(block_ * blocks_)),
      buffer_(size > 1 ? mesh.buffer(memory_.get(), block_ * blocks_) : nullptr) {}

std::size_t Agreement::write(std::size_t at, const CheckHeader& header, std::span<const std::byte> payload) {
  std::size_t bytes = std::min(payload.size(), block_ - sizeof header);
  CheckHeader copy = header;
  copy.payload = static_cast<std::uint32_t>(bytes);
  std::memcpy(memory_.get() + at, &copy, sizeof copy);
  if (bytes != 0) std::memcpy(memory_.get() + at + sizeof copy, payload.data(), bytes);
  return sizeof copy + padded(bytes);
}

bool Agreement::read(std::size_t& at, std::size_t end, std::uint64_t sequence, Contribution& out) {
  CheckHeader& h = out.header;
  if (end - at < sizeof h) return false;
  std::memcpy(&h, memory_.get() + at, sizeof h);
  std::size_t bytes = sizeof h + padded(h.payload);
  if (h.sequence != sequence || static_cast<int>(h.kind) >= kOpKinds ||
      !is_dtype(static_cast<std::uint8_t>(h.dtype)) || static_cast<int>(h.op) >= kReduceOps ||
      h.payload > block_ - sizeof h || bytes > end - at ||
      ((h.flags & CheckHeader::kCounts) != 0 && h.payload < static_cast<std::size_t>(size_) * 8))
    return false;
  out.payload = {memory_.get() + at + sizeof h, h.payload};
  at += bytes;
  return true;
}

bool Agreement::broken(int peer) {
  mesh_.abort(Error(
      ErrorKind::internal,
      fmt::format("rank {} received a message from rank {} that does not belong to the group", rank_, peer)));
  return false;
}

bool Agreement::exchange(const CheckHeader& header, std::span<const std::byte> payload,
                         std::vector<Contribution>& all) {
  begin(header, payload, all);
  while (!ended())
    if (!next()) return false;
  return true;
}

void Agreement::begin(const CheckHeader& header, std::span<const std::byte> payload,
                      std::vector<Contribution>& all) {
  all.resize(static_cast<std::size_t>(size_));
  all_ = &all;
  sequence_ = header.sequence;
  end_ = write(0, header, payload);
  parsed_ = 0;
  held_ = 1;
  read(parsed_, end_, sequence_, all[static_cast<std::size_t>(rank_)]);
  begin_round();
}

// After each round this rank holds the messages of itself and of the ranks behind it, in that order and
// without gaps; it passes them on and receives as many from the ranks that follow.
void Agreement::begin_round() {
  if (ended()) return;
  int more = std::min(held_, size_ - held_);
  std::size_t bytes = 0;  // of the first `more` messages held
  for (int i = 0; i < more; ++i)
    bytes +=
        sizeof(CheckHeader) + padded((*all_)[static_cast<std::size_t>((rank_ + i) % size_)].header.payload);
  buffer_->recv((rank_ + held_) % size_, sequence_ << 2, end_, static_cast<std::size_t>(more) * block_);
  buffer_->send((rank_ - held_ + size_) % size_, sequence_ << 2, 0, bytes);
}

bool Agreement::next() {
  if (!buffer_->wait_recv() || !buffer_->wait_send()) return false;
  int more = std::min(held_, size_ - held_);
  std::size_t limit = end_ + static_cast<std::size_t>(more) * block_;
  for (int i = 0; i < more; ++i, ++held_)
    if (!read(parsed_, limit, sequence_, (*all_)[static_cast<std::size_t>((rank_ + held_) % size_)]))
      return broken((rank_ + held_) % size_);
  end_ = parsed_;
  begin_round();
  return true;
}

}  // namespace troupe
