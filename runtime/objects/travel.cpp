#include "runtime/objects/travel.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>

#include "core/link/link.h"
#include "runtime/objects/device_tensors.h"

namespace troupe {
namespace {

constexpr std::int64_t kOutsideMs = 30'000;
constexpr std::size_t kSmallestStoredTensor = 1 << 20;

enum class Kind : std::uint32_t { object = 0, exported = 1, lent = 2, staged = 3, stored = 4 };

// In memory order: both sides run the same program on the same kind of machine.
struct Block {
  std::uint64_t node, number, size, from_node, from_process, channel, count, offset;
  std::uint32_t cluster, slot;
  Kind kind;
  std::uint32_t fingerprint;
};

bool read_block(std::span<const std::byte> bytes, std::vector<Block>& out, std::size_t& size) {
  std::uint32_t n = 0;
  if (bytes.size() < sizeof n) return false;
  std::memcpy(&n, bytes.data() + bytes.size() - sizeof n, sizeof n);
  size = sizeof n + std::size_t{n} * sizeof(Block);
  if (n == 0 || n > kMostTravellers || bytes.size() < size) return false;
  out.resize(n);
  std::memcpy(out.data(), bytes.data() + bytes.size() - size, n * sizeof(Block));
  std::size_t staged = 0, room = bytes.size() - size;
  for (const Block& block : out) {
    if (block.kind > Kind::stored || (block.kind != Kind::staged && block.number == 0)) return false;
    if (block.kind != Kind::staged) continue;
    if (block.size > room - staged) return false;
    staged += block.size;
  }
  return true;
}

const HeldTensor& held_in(const Attachment& attachment) { return static_cast<const HeldTensor&>(attachment); }
const Tensor& tensor_in(const Attachment& attachment) { return held_in(attachment).tensor; }

Block block_of(const ObjectClient::Traveller& one, Kind kind = Kind::object) {
  Block block{};
  block.kind = kind;
  block.node = one.id.node.value;
  block.number = one.id.number;
  block.size = one.size;
  block.from_node = one.transit.node.value;
  block.from_process = one.transit.process;
  block.channel = one.transit.channel;
  block.count = one.transit.number;
  block.cluster = one.id.cluster;
  block.slot = one.slot;
  block.fingerprint = one.fingerprint;
  return block;
}

ObjectClient::Traveller traveller(const Block& block) {
  return {{block.cluster, {block.node}, block.number},
          {{block.from_node}, block.from_process, block.channel, block.count},
          block.slot,
          block.size,
          block.fingerprint};
}

Ref<ObjectHandle> receive(const Block& block) { return ObjectClient::get().receive(traveller(block)); }

}  // namespace

Result<std::vector<std::byte>> with_travellers(std::span<const std::byte> bytes,
                                               const Attachments& attachments, std::uint64_t channel,
                                               bool sharing, const std::optional<std::string>& receiver_gpus,
                                               LentMemory& lent) {
  auto n = static_cast<std::uint32_t>(attachments.size());
  std::vector<ExportedTensor> exported(n);
  std::vector<bool> is_stored(n);
  std::size_t staged = 0;
  for (std::uint32_t i = 0; i < n; ++i) {
    if (attachments[i]->kind() != Attachment::Kind::tensor) continue;
    const Tensor& tensor = tensor_in(*attachments[i]);
    if (sharing) {
      auto done = export_tensor(held_in(*attachments[i]), receiver_gpus);
      if (!done) return done.error();
      if (*done) exported[i] = std::move(**done);
    }
    // A receiver that does not announce its GPUs is of a release that does not know stored tensors.
    if (sharing && receiver_gpus && !exported[i].object && tensor.nbytes() >= kSmallestStoredTensor) {
      auto stored = store_tensor(held_in(*attachments[i]));
      if (!stored) return stored.error();
      exported[i].object = std::move(*stored);
      is_stored[i] = true;
    }
    if (!exported[i].object) staged += tensor.nbytes();
  }
  std::size_t block_bytes = n * sizeof(Block) + sizeof n;
  if (staged > 0 && bytes.size() + staged + block_bytes > kMaxFrame)
    return Error(ErrorKind::invalid_argument,
                 fmt::format("a message with {} bytes of GPU tensors exceeds the limit of {} bytes for one "
                             "message {}",
                             staged, kMaxFrame,
                             sharing ? "whose tensors cannot be shared and do not fit into the object store; "
                                       "split it into chunks, or raise --object-memory"
                                     : "to another node; split it into chunks"));
  std::vector<std::byte> out;
  out.reserve(bytes.size() + staged + block_bytes);
  out.assign(bytes.begin(), bytes.end());
  out.resize(bytes.size() + staged);
  std::vector<Block> blocks(n);
  std::size_t at = bytes.size();
  for (std::uint32_t i = 0; i < n && staged > 0; ++i) {
    if (attachments[i]->kind() != Attachment::Kind::tensor || exported[i].object) continue;
    const Tensor& tensor = tensor_in(*attachments[i]);
    if (auto done = stage_tensor(held_in(*attachments[i]), out.data() + at); !done) return done.error();
    at += tensor.nbytes();
  }
  for (std::uint32_t i = 0; i < n; ++i) {
    if (attachments[i]->kind() == Attachment::Kind::object) {
      auto& object = static_cast<ObjectHandle&>(*attachments[i]);
      if (object.unsealed() && lent.takes(object))
        blocks[i] = block_of(lent.lend(object), Kind::lent);
      else
        blocks[i] = block_of(ObjectClient::get().send(object, channel));
    } else if (exported[i].object) {
      blocks[i] = block_of(ObjectClient::get().send(*exported[i].object, channel),
                           is_stored[i] ? Kind::stored : Kind::exported);
      blocks[i].offset = exported[i].offset;
    } else {
      blocks[i].kind = Kind::staged;
      blocks[i].size = tensor_in(*attachments[i]).nbytes();
    }
  }
  out.resize(at + block_bytes);
  std::memcpy(out.data() + at, blocks.data(), n * sizeof(Block));
  std::memcpy(out.data() + at + n * sizeof(Block), &n, sizeof n);
  if (!sharing) ObjectClient::get().tell_now();
  return out;
}

void take_back(std::span<const std::byte> with_block, LentMemory& lent) {
  std::vector<Block> all;
  std::size_t size = 0;
  if (!read_block(with_block, all, size)) return;
  for (const Block& one : all) {
    if (one.kind == Kind::lent)
      lent.spent(one.slot);
    else if (one.kind != Kind::staged)
      (void)receive(one);
  }
}

bool names_objects(std::span<const std::byte> with_block) {
  std::vector<Block> all;
  std::size_t size = 0;
  return read_block(with_block, all, size) &&
         std::ranges::any_of(all, [](const Block& one) { return one.kind != Kind::staged; });
}

bool receive_travellers(std::span<const std::byte>& bytes, Attachments& attachments,
                        const std::shared_ptr<Lender>& lender) {
  std::vector<Block> all;
  std::size_t size = 0, staged = 0;
  if (!read_block(bytes, all, size)) return false;
  for (const Block& one : all) {
    if (one.kind == Kind::staged) staged += one.size;
  }
  bytes = bytes.first(bytes.size() - size);
  auto elements = bytes.last(staged);
  bytes = bytes.first(bytes.size() - staged);
  attachments.reserve(all.size());
  for (const Block& one : all) {
    Attachment* arrived = nullptr;
    if (one.kind == Kind::staged) {
      arrived = new StagedTensor(elements.first(one.size));
      elements = elements.subspan(one.size);
    } else if (one.kind == Kind::exported) {
      arrived = new ImportedTensor(receive(one), one.offset);
    } else if (one.kind == Kind::stored) {
      arrived = new StoredTensor(receive(one));
    } else if (one.kind == Kind::lent) {
      arrived = ObjectClient::get().borrow(traveller(one), lender).leave();
    } else {
      arrived = receive(one).leave();
    }
    attachments.push_back(Ref<Attachment>::adopt(arrived));
  }
  return true;
}

Result<ObjectBytes> outside_bytes(const Attachments& attachments) {
  if (attachments.empty() || attachments[0]->kind() != Attachment::Kind::object)
    return Error(ErrorKind::internal, "a message has an out-of-line payload but refers to no object");
  constexpr std::uint64_t kSlowestBytesPerMs = 2'000;
  auto& object = static_cast<ObjectHandle&>(*attachments[0]);
  auto bytes = ObjectClient::get().open_now(
      object, kOutsideMs + static_cast<std::int64_t>(object.size() / kSlowestBytesPerMs));
  // The call's own deadline has not passed.
  if (!bytes && bytes.error().kind == ErrorKind::deadline_exceeded)
    bytes.error().kind = ErrorKind::object_lost;
  return bytes;
}

}  // namespace troupe
