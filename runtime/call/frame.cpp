#include "runtime/call/frame.h"

#include <capnp/message.h>

#include <cstring>

#include "core/control/kj_error.h"
#include "core/protocol/call.capnp.h"

namespace troupe {
namespace {

constexpr std::size_t kWord = sizeof(capnp::word);

constexpr std::size_t words(std::size_t bytes) { return (bytes + kWord - 1) / kWord; }

// Root pointer and the struct itself.
std::size_t base_words() { return 1 + capnp::sizeInWords<wire::Frame>(); }

kj::ArrayPtr<capnp::word> as_words(std::byte* to, std::size_t size) {
  return kj::arrayPtr(reinterpret_cast<capnp::word*>(to), size / kWord);
}

capnp::Data::Reader as_data(std::span<const std::byte> bytes) {
  return kj::arrayPtr(reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size());
}

std::span<const std::byte> as_span(capnp::Data::Reader data) {
  return {reinterpret_cast<const std::byte*>(data.begin()), data.size()};
}

void write_hops(capnp::List<wire::Hop>::Builder to, std::span<const Hop> hops) {
  for (unsigned i = 0; i < hops.size(); ++i) {
    to[i].setActor(hops[i].actor.value);
    to[i].setCall(hops[i].call);
  }
}

bool read_hops(capnp::List<wire::Hop>::Reader from, HopList& to) {
  if (from.size() > kMaxChain) return false;
  for (auto hop : from) to.push_back({{hop.getActor()}, hop.getCall()});
  return true;
}

// Reads a message of one segment without copying it.
class FlatReader final : public capnp::MessageReader {
 public:
  explicit FlatReader(std::span<const std::byte> bytes)
      : MessageReader(options(bytes.size() / kWord)),
        segment_(kj::arrayPtr(reinterpret_cast<const capnp::word*>(bytes.data()), bytes.size() / kWord)) {}
  kj::ArrayPtr<const capnp::word> getSegment(unsigned id) override {
    return id == 0 ? segment_ : kj::ArrayPtr<const capnp::word>(nullptr);
  }

 private:
  static capnp::ReaderOptions options(std::size_t size) {
    capnp::ReaderOptions out;
    out.traversalLimitInWords = 4 * size + 1024;
    return out;
  }
  kj::ArrayPtr<const capnp::word> segment_;
};

// The words that Cap'n Proto makes of a result without references; its bytes follow. Half of all frames are
// such, and a builder or a reader is dear to make.
struct PlainResult {
  static constexpr std::uint64_t kRoot = std::uint64_t{6} << 32 | std::uint64_t{3} << 48;  // words, pointers
  static constexpr std::uint64_t kBytesBehind = 1 | 2 << 2 | std::uint64_t{2} << 32;  // list, offset, element
  static constexpr int kCountShift = 35;

  std::uint64_t root = kRoot, id = 0, of_calls[4] = {}, which = wire::Frame::VALUE;
  std::uint64_t value = kBytesBehind, other_pointers[2] = {};
};
static_assert(sizeof(PlainResult) == (1 + capnp::sizeInWords<wire::Frame>()) * kWord);

// False: it is something else, or laid out otherwise.
bool read_plain_result(std::span<const std::byte> frame, FrameView& view) {
  if (frame.size() < sizeof(PlainResult)) return false;
  // Each once: the other side of a ring may change them.
  const volatile auto& head = *reinterpret_cast<const volatile PlainResult*>(frame.data());
  if (head.which != wire::Frame::VALUE || head.root != PlainResult::kRoot) return false;
  std::uint64_t value = head.value, count = value >> PlainResult::kCountShift;
  if (value - (count << PlainResult::kCountShift) != PlainResult::kBytesBehind ||
      count > frame.size() - sizeof(PlainResult))
    return false;
  view.kind = FrameKind::value;
  view.call.id = head.id;
  view.extras = {};
  view.bytes = frame.subspan(sizeof(PlainResult), count);
  return true;
}

}  // namespace

std::size_t call_size(std::size_t args, std::size_t chain, bool numbered) {
  std::size_t list = chain == 0 ? 0 : 1 + chain * capnp::sizeInWords<wire::Hop>();
  std::size_t number = numbered ? capnp::sizeInWords<wire::CallNumber>() : 0;
  return (base_words() + words(args) + list + number) * kWord;
}

void write_call(std::byte* to, std::size_t size, const CallHeader& header, std::span<const std::byte> args,
                std::span<const Hop> chain) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(header.id);
  auto call = frame.initCall();
  call.setActor(header.actor.value);
  call.setIncarnation(header.incarnation);
  call.setMethod(header.method);
  call.setOneWay(header.one_way);
  call.setDeadline(header.deadline_ms);
  call.setCredit(header.credit);
  call.setTrace(header.trace);
  call.setShares(header.shares);
  call.setCountsBytes(header.counts_bytes);
  frame.setRefs(header.extras.refs);
  frame.setOutside(header.extras.outside);
  if (!args.empty()) call.setArgs(as_data(args));
  if (header.number.sequence != 0) {
    auto number = frame.initNumber();
    number.setCaller(header.number.caller);
    number.setSequence(header.number.sequence);
    number.setFloor(header.number.floor);
    number.setResends(header.number.resends);
    number.setIsTell(header.number.is_tell);
  }
  if (!chain.empty()) write_hops(call.initChain(static_cast<unsigned>(chain.size())), chain);
}

std::size_t bytes_size(std::size_t bytes) { return (base_words() + words(bytes)) * kWord; }

void write_bytes(std::byte* to, std::size_t size, FrameKind kind, std::uint64_t id,
                 std::span<const std::byte> bytes, FrameExtras extras) {
  if (kind == FrameKind::value && !extras.refs && !extras.outside) {
    new (to) PlainResult{
        .id = id,
        .value = PlainResult::kBytesBehind | std::uint64_t{bytes.size()} << PlainResult::kCountShift};
    if (!bytes.empty()) std::memcpy(to + sizeof(PlainResult), bytes.data(), bytes.size());
    return;
  }
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(id);
  frame.setRefs(extras.refs);
  frame.setOutside(extras.outside);
  if (kind == FrameKind::item)
    frame.setItem(as_data(bytes));
  else
    frame.setValue(as_data(bytes));
}

std::size_t short_size() { return base_words() * kWord; }

void write_credit(std::byte* to, std::size_t size, std::uint64_t id, std::uint32_t credit) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(id);
  frame.setCredit(credit);
}

void write_cancel(std::byte* to, std::size_t size, std::uint64_t id) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(id);
  frame.setCancel();
}

void write_release(std::byte* to, std::size_t size, std::uint64_t id) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(id);
  frame.setRelease();
}

void write_spent(std::byte* to, std::size_t size, std::uint32_t slot) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  message.initRoot<wire::Frame>().setSpent(slot);
}

std::size_t probe_size(std::size_t path) {
  return (base_words() + 1 + path * capnp::sizeInWords<wire::Hop>()) * kWord;
}

void write_probe(std::byte* to, std::size_t size, std::uint64_t id, std::span<const Hop> path) {
  capnp::FlatMessageBuilder message(as_words(to, size));
  auto frame = message.initRoot<wire::Frame>();
  frame.setId(id);
  write_hops(frame.initProbe(static_cast<unsigned>(path.size())), path);
}

std::vector<std::uint64_t> failure_frame(FrameKind kind, std::uint64_t id, const Error& error) {
  capnp::MallocMessageBuilder draft;
  auto frame = draft.initRoot<wire::Frame>();
  frame.setId(id);
  write_failure(kind == FrameKind::gone ? frame.initGone() : frame.initFailure(), error);
  // One segment, whatever the draft grew to.
  std::size_t size = draft.getRoot<wire::Frame>().asReader().totalSize().wordCount + 1;
  std::vector<std::uint64_t> out(size);
  capnp::FlatMessageBuilder flat(kj::arrayPtr(reinterpret_cast<capnp::word*>(out.data()), out.size()));
  flat.setRoot(frame.asReader());
  return out;
}

bool parse_frame(std::span<const std::byte> frame, FrameView& view, HopList& chain, Error& error) try {
  if (frame.size() < kWord || frame.size() % kWord != 0) return false;
  if (read_plain_result(frame, view)) return true;
  FlatReader message(frame);
  auto root = message.getRoot<wire::Frame>();
  view.call.id = root.getId();
  view.extras.refs = root.getRefs();
  view.extras.outside = root.getOutside();
  switch (root.which()) {
    case wire::Frame::CALL: {
      auto call = root.getCall();
      view.kind = FrameKind::call;
      view.call.actor = {call.getActor()};
      view.call.incarnation = call.getIncarnation();
      view.call.method = call.getMethod();
      view.call.one_way = call.getOneWay();
      view.call.deadline_ms = call.getDeadline();
      view.call.credit = call.getCredit();
      view.call.trace = call.getTrace();
      view.call.shares = call.getShares();
      view.call.counts_bytes = call.getCountsBytes();
      view.bytes = as_span(call.getArgs());
      view.call.number = {};
      if (root.hasNumber()) {
        auto number = root.getNumber();
        view.call.number = {number.getCaller(), number.getSequence(), number.getFloor(), number.getResends(),
                            number.getIsTell()};
      }
      chain.clear();
      return !call.hasChain() || read_hops(call.getChain(), chain);
    }
    case wire::Frame::VALUE:
      view.kind = FrameKind::value;
      view.bytes = as_span(root.getValue());
      return true;
    case wire::Frame::FAILURE:
      view.kind = FrameKind::failure;
      error = read_failure(root.getFailure());
      return true;
    case wire::Frame::ITEM:
      view.kind = FrameKind::item;
      view.bytes = as_span(root.getItem());
      return true;
    case wire::Frame::CREDIT:
      view.kind = FrameKind::credit;
      view.credit = root.getCredit();
      return true;
    case wire::Frame::CANCEL:
      view.kind = FrameKind::cancel;
      return true;
    case wire::Frame::RELEASE:
      view.kind = FrameKind::release;
      return true;
    case wire::Frame::SPENT:
      view.kind = FrameKind::spent;
      view.slot = root.getSpent();
      return true;
    case wire::Frame::PROBE:
      view.kind = FrameKind::probe;
      chain.clear();
      return read_hops(root.getProbe(), chain);
    case wire::Frame::GONE:
      view.kind = FrameKind::gone;
      error = read_failure(root.getGone());
      return true;
  }
  view.kind = FrameKind::unknown;
  return true;
} catch (const kj::Exception&) {
  return false;
}

}  // namespace troupe
