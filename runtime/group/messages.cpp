#include "runtime/group/messages.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include "core/base/clock.h"
#include "runtime/group/agreement.h"
#include "runtime/group/nccl_path.h"

namespace troupe {

struct Messages::Message {
  Submission what;
  bool sends = false;
  int peer = 0;
  CheckHeader header;
  std::vector<std::byte> note;  // The header and any inline elements.
  Tensor packed;                // The contiguous elements.
  OpenMesh::Transfers announcing, moving;
  std::optional<Error> wrong;
  bool listens = true;
  CheckHeader proposal;
  std::int64_t timestamp = 0;
  bool is_timestamp_final = false;
  bool may_share_launch = false;

  const Tensor& tensor() const { return sends ? what.operation.in : what.operation.out; }
};

namespace {

// The peer of the other half may not make its call before this half has finished, so the wait has a limit.
constexpr std::int64_t kWaitForOtherHalfNs = 50'000'000;

std::span<const std::byte> packed_bytes(const Tensor& packed) {
  return {static_cast<const std::byte*>(packed.data()), packed.nbytes()};
}

bool read_note(const std::vector<std::byte>& note, Contribution& out) {
  if (note.size() < sizeof out.header) return false;
  std::memcpy(&out.header, note.data(), sizeof out.header);
  out.payload = std::span(note).subspan(sizeof out.header);
  const CheckHeader& h = out.header;
  return !is_collective(h.kind) && static_cast<int>(h.kind) < kOpKinds &&
         is_dtype(static_cast<std::uint8_t>(h.dtype)) && h.payload == out.payload.size();
}

}  // namespace

Messages::Messages(OpenMesh& mesh, int rank, int size, StreamPath* gpu)
    : mesh_(mesh),
      rank_(rank),
      size_(size),
      gpu_(gpu),
      directions_(2 * static_cast<std::size_t>(size)),
      with_(static_cast<std::size_t>(size)) {}

Messages::~Messages() = default;

std::optional<Error> Messages::begin(Submission& what) {
  const Operation& operation = what.operation;
  int peer = operation.root;
  std::string fault = find_fault(operation, rank_, size_, gpu_ != nullptr ? gpu_->device() : Device::cpu());
  if (peer < 0 || peer >= size_ || peer == rank_)
    return Error(ErrorKind::invalid_argument,
                 "rank " + std::to_string(rank_) + " called " + to_string(operation.kind) + ", and " + fault);
  auto message = std::make_unique<Message>();
  message->sends = operation.kind == OpKind::send;
  message->peer = peer;
  message->header = header_of(operation, what.sequence, rank_);
  std::span<const std::byte> payload;
  if (!fault.empty()) {
    message->header.flags = CheckHeader::kFault;
    payload = std::as_bytes(std::span(fault.data(), fault.size()));
  } else if (gpu_ != nullptr) {
    what.wait_for_inputs(gpu_->stream());
    if (what.exchange != 0) message->header.flags = CheckHeader::kHalf;
    const Tensor& tensor = message->sends ? operation.in : operation.out;
    if (tensor.is_contiguous() && !operation.copies_input)
      message->packed = tensor;
    else
      message->packed = message->sends ? gpu_->pack(tensor) : gpu_->packed_like(tensor);
  } else if (message->sends) {
    message->packed = operation.in.contiguous();
    if (message->packed.nbytes() <= kMaxBytes) {
      message->header.flags = CheckHeader::kElements;
      payload = packed_bytes(message->packed);
    }
  } else {
    message->packed = operation.out.is_contiguous()
                          ? operation.out
                          : Tensor::empty(operation.out.dtype(), operation.out.shape());
  }
  message->header.payload = static_cast<std::uint32_t>(payload.size());
  message->note.resize(sizeof(CheckHeader) + payload.size());
  std::memcpy(message->note.data(), &message->header, sizeof(CheckHeader));
  if (!payload.empty())
    std::memcpy(message->note.data() + sizeof(CheckHeader), payload.data(), payload.size());
  message->what = std::move(what);
  deadlines_.insert(message->what.operation.deadline_ns);
  ++open_;
  if (with_[static_cast<std::size_t>(peer)]++ == 0) mesh_.listen(peer, true);
  Direction& direction = this->direction(message->sends, peer);
  direction.waiting.push_back(std::move(message));
  announce(direction);
  return std::nullopt;
}

void Messages::announce(Direction& direction) {
  while (!direction.waiting.empty() && direction.open < kMaxAnnounced) {
    Message& next = *direction.waiting.front();
    direction.announced.push_back(std::move(direction.waiting.front()));
    direction.waiting.pop_front();
    ++direction.open;
    mesh_.send(next.peer, OpenMesh::kNote, next.note.data(), next.note.size(), next.announcing);
    if (direction.early.empty()) continue;
    auto note = std::move(direction.early.front());
    direction.early.pop_front();
    meet(direction, note);
  }
}

void Messages::arrived(OpenMesh::Note note) {
  Contribution theirs;
  bool good = read_note(note.bytes, theirs);
  if (good && (theirs.header.flags & CheckHeader::kOrder) != 0) {
    if (accept_order(note.from, theirs.header)) return;
    good = false;
  }
  // The peer's receive matches this rank's send.
  Direction& direction = this->direction(good && theirs.header.kind == OpKind::recv, note.from);
  if (good && !direction.announced.empty()) return meet(direction, note.bytes);
  if (good && direction.early.size() < kMaxAnnounced) return direction.early.push_back(std::move(note.bytes));
  mesh_.abort(
      Error(ErrorKind::internal,
            fmt::format("rank {} received a control message from rank {} that does not belong to the group",
                        rank_, note.from)));
}

// Matches the oldest announced message with the peer's note.
void Messages::meet(Direction& direction, const std::vector<std::byte>& note) {
  Owned message = std::move(direction.announced.front());
  direction.announced.pop_front();
  Contribution mine, theirs;
  read_note(message->note, mine);
  read_note(note, theirs);
  int peer = message->peer;
  if (theirs.header.sequence != mine.header.sequence) {
    mesh_.abort(
        Error(ErrorKind::internal,
              fmt::format("the message sequence numbers of rank {} and rank {} do not match", peer, rank_)));
    return met_.push_back(std::move(message));
  }
  message->wrong =
      message->sends ? check_message(mine, rank_, theirs, peer) : check_message(theirs, peer, mine, rank_);
  const Contribution& sender = message->sends ? mine : theirs;
  std::size_t bytes = message->wrong ? 0 : message->packed.nbytes();
  // The first launch in a direction waits for the peer to connect, which must not delay another message.
  message->may_share_launch =
      direction.has_launched && (mine.header.flags & theirs.header.flags & CheckHeader::kHalf) != 0;
  if (gpu_ != nullptr && bytes != 0) return propose_order(std::move(message));
  auto* elements = static_cast<std::byte*>(message->packed.defined() ? message->packed.data() : nullptr);
  std::uint64_t tag = Agreement::message_tag(message->what.sequence);
  if (bytes == 0) {
  } else if ((sender.header.flags & CheckHeader::kElements) != 0) {
    if (!message->sends) std::memcpy(elements, theirs.payload.data(), bytes);
  } else if (message->sends) {
    mesh_.send(peer, tag, elements, bytes, message->moving);
  } else {
    mesh_.recv(peer, tag, elements, bytes, message->moving);
  }
  met_.push_back(std::move(message));
}

void Messages::propose_order(Owned message) {
  message->timestamp = ++clock_;
  CheckHeader& proposal = message->proposal = message->header;
  proposal.flags = CheckHeader::kOrder;
  proposal.in_count = message->timestamp;
  mesh_.send(message->peer, OpenMesh::kNote, reinterpret_cast<const std::byte*>(&proposal), sizeof proposal,
             message->announcing);
  unlaunched_.push_back(std::move(message));
}

bool Messages::accept_order(int peer, const CheckHeader& proposal) {
  for (const Owned& message : unlaunched_) {
    if (message->peer != peer || message->header.kind == proposal.kind ||
        message->header.sequence != proposal.sequence)
      continue;
    message->timestamp = std::max(message->timestamp, proposal.in_count);
    message->is_timestamp_final = true;
    clock_ = std::max(clock_, message->timestamp);
    stop_listening(*message);  // A sender may leave before the receiver has launched.
    return true;
  }
  return false;
}

// Sorts the matched messages, and returns how many of the first ones are launched now.
std::size_t Messages::size_of_next_launch() {
  std::ranges::sort(unlaunched_, {}, [this](const Owned& one) {
    return std::tuple(one->timestamp, one->sends ? rank_ : one->peer, one->sends ? one->peer : rank_,
                      one->header.sequence);
  });
  auto is_ready = [](const Owned& one) { return one->is_timestamp_final && one->announcing.under_way == 0; };
  if (unlaunched_.empty() || !is_ready(unlaunched_.front())) return 0;
  const Message& first = *unlaunched_.front();
  if (!first.may_share_launch) return 1;
  if (unlaunched_.size() > 1) {
    // NCCL runs two messages of one direction in sequence, which could deadlock with the peers' launches.
    const Owned& second = unlaunched_[1];
    if (!second->may_share_launch || second->sends == first.sends) return 1;
    if (is_ready(second)) return 2;
  }
  bool has_other_half = false;
  each([&](const Owned& one) {
    has_other_half |= one.get() != &first && one->what.exchange == first.what.exchange;
  });
  if (held_since_ns_ == 0) held_since_ns_ = steady_ns();
  return has_other_half && steady_ns() - held_since_ns_ < kWaitForOtherHalfNs ? 0 : 1;
}

bool Messages::take_next_launch(std::vector<Ended>& out) {
  std::size_t size = size_of_next_launch();
  if (size == 0) return false;
  held_since_ns_ = 0;
  for (std::size_t i = 0; i < size; ++i) {
    Owned message = std::move(unlaunched_.front());
    unlaunched_.erase(unlaunched_.begin());
    direction(message->sends, message->peer).has_launched = true;
    Tensor packed = message->packed;
    retire(std::move(message), std::move(packed), out);
    out.back().joins_previous = i > 0;
  }
  return true;
}

void Messages::stop_listening(Message& message) {
  if (std::exchange(message.listens, false) && --with_[static_cast<std::size_t>(message.peer)] == 0)
    mesh_.listen(message.peer, false);
}

void Messages::retire(Owned message, Tensor to_launch, std::vector<Ended>& out) {
  --open_;
  deadlines_.erase(deadlines_.find(message->what.operation.deadline_ns));
  stop_listening(*message);
  Direction& direction = this->direction(message->sends, message->peer);
  --direction.open;
  out.push_back({std::move(message->what), std::move(message->wrong), std::move(to_launch)});
  announce(direction);
}

void Messages::read_notes() {
  while (auto note = mesh_.take_note()) arrived(std::move(*note));
}

bool Messages::take_ended(std::vector<Ended>& out) {
  read_notes();
  bool any = false;
  // A finished message lets others be announced, which may finish at once.
  for (std::size_t i = 0; i < met_.size();) {
    Message& message = *met_[i];
    // Its own note must have been sent, because the peer needs it and this rank may close next.
    if (message.announcing.under_way != 0 || message.moving.under_way != 0) {
      ++i;
      continue;
    }
    Owned ended = std::move(met_[i]);
    met_[i] = std::move(met_.back());
    met_.pop_back();
    const Tensor& tensor = ended->tensor();
    if (gpu_ == nullptr && !ended->wrong && !ended->sends && ended->packed.data() != tensor.data())
      tensor.copy_from(ended->packed);
    any = true;
    retire(std::move(ended), {}, out);
  }
  while (take_next_launch(out)) any = true;
  return any;
}

template <class F>
void Messages::each(F f) const {
  for (const Owned& one : met_) f(one);
  for (const Owned& one : unlaunched_) f(one);
  for (const Direction& direction : directions_) {
    for (const Owned& one : direction.announced) f(one);
    for (const Owned& one : direction.waiting) f(one);
  }
}

bool Messages::conflicts(const Operation& operation) const {
  if (gpu_ == nullptr) return false;
  // Different strided views, such as columns of a matrix, usually interleave without sharing elements.
  auto share_elements = [](const Tensor& a, const Tensor& b) {
    return a.defined() && b.defined() && a.overlaps(b) &&
           (a.data() == b.data() || (a.is_contiguous() && b.is_contiguous()));
  };
  bool found = false;
  each([&](const Owned& earlier) {
    const Tensor& used = earlier->sends ? earlier->packed : earlier->tensor();
    found = found || share_elements(operation.out, used) ||
            (!earlier->sends && share_elements(operation.in, used));
  });
  return found;
}

const Submission* Messages::blamed(const std::vector<int>& ranks) const {
  const Submission* found = nullptr;
  bool with = false;
  each([&](const Owned& one) {
    bool here = std::find(ranks.begin(), ranks.end(), one->peer) != ranks.end();
    if (found == nullptr || here > with ||
        (here == with && one->what.operation.deadline_ns < found->operation.deadline_ns)) {
      found = &one->what;
      with = here;
    }
  });
  return found;
}

std::vector<Submission> Messages::give_up() {
  std::vector<Submission> all;
  each([&](const Owned& one) { all.push_back(std::move(one->what)); });
  met_.clear();
  unlaunched_.clear();
  directions_.clear();
  open_ = 0;
  return all;
}

}  // namespace troupe
