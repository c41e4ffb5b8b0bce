// The outbox in snapshots and in the journal's records.
#include <algorithm>

#include "runtime/durable/outbox.h"
#include "runtime/durable/outbox_call.h"

namespace troupe {

// A signature is written with its first use, and has only its number afterward. 0 stands for none.
void Outbox::write_types(const Call& call, ImageWriter& to, SignatureNumbers& written) {
  to.number(call.request.may_drop_fields ? 1 : 0);
  if (call.signature == nullptr) return to.number(0);
  auto [entry, is_new] = written.try_emplace(call.signature, written.size() + 1);
  to.number(entry->second);
  to.text(is_new ? encode_interfaces({{"", {*call.signature}}}) : "");
}

bool Outbox::read_types(Call& call, ImageReader& from) {
  call.request.may_drop_fields = from.number() != 0;
  std::uint64_t number = from.number();
  if (number == 0) return from.good();
  if (auto text = from.bytes(); !text.empty()) {
    auto classes = decode_interfaces(text);
    if (!classes || classes->size() != 1 || classes->front().methods.size() != 1) return false;
    loaded_signatures_[number] = &keep_signature(classes->front().methods.front());
  }
  call.signature = call.request.signature = loaded_signatures_[number];
  return from.good() && call.signature != nullptr;
}

std::vector<const Outbox::Call*> Outbox::open_calls() const {
  std::vector<const Call*> open;
  for (ActorId id : active_) {
    for (const auto& call : targets_.at(id).calls) {
      if (!call->reply) open.push_back(call.get());
    }
  }
  return open;
}

void Outbox::save(ImageWriter& to) const {
  std::vector<const Call*> open = open_calls();
  to.number(last_sequence_);
  to.number(open.size());
  for (const Call* call : open) call->write(to);
}

void Outbox::save_details(ImageWriter& to) {
  journaled_signatures_.clear();  // Recovery reads no record before the snapshot.
  SignatureNumbers written;
  for (const Call* call : open_calls()) write_types(*call, to, written);
  std::vector<const Call*> parked = parked_calls();
  to.number(parked.size());
  for (const Call* call : parked) {
    call->write(to);
    write_types(*call, to, written);
    to.answer(*call->reply);
  }
}

std::unique_ptr<Outbox::Call> Outbox::read_call(ImageReader& from) const {
  auto call = std::make_unique<Call>();
  for (std::uint64_t* field : {&call->target.value, &call->caller, &call->sequence, &call->key})
    *field = from.number();
  call->is_tell = from.number() != 0;
  auto args = from.bytes();
  if (!from.good() || (call->caller & kDurableCaller) == 0) return nullptr;
  call->args.assign(args.begin(), args.end());
  call->position = 0;
  call->request.key = call->key;
  call->request.method = call->key == 0 ? kPing : 0;
  // A call to itself may have ended the last incarnation, and no route has counted that.
  call->resends = call->target == self_ ? kResendsBeforeSuspicion : 0;
  return call;
}

Outbox::Call* Outbox::load_open_call(ImageReader& from) {
  std::unique_ptr<Call> call = read_call(from);
  if (!call || loaded_.contains(call->sequence)) return nullptr;
  Call& added = enqueue(std::move(call));
  return loaded_[added.sequence] = &added;
}

bool Outbox::load(ImageReader& from) {
  last_sequence_ = from.number();
  for (std::uint64_t count = from.number(); count > 0; --count) {
    if (load_open_call(from) == nullptr) return false;
  }
  return from.good();
}

bool Outbox::load_details(ImageReader& from) {
  for (const Call* call : open_calls()) {
    if (!read_types(*loaded_.at(call->sequence), from)) return false;
  }
  for (std::uint64_t count = from.number(); count > 0; --count) {
    std::unique_ptr<Call> call = read_call(from);
    if (!call || !read_types(*call, from)) return false;
    call->reply = from.answer();
    call->is_reported = true;
    if (!call->reply->error) return false;
    bytes_ += call->size();
    park(std::move(call));
  }
  return from.good();
}

std::optional<std::uint64_t> Outbox::load_call(std::span<const std::byte> record) {
  ImageReader from(record);
  Call* call = load_open_call(from);
  if (call == nullptr || (!from.rest().empty() && !read_types(*call, from))) return std::nullopt;
  return call->sequence;
}

bool Outbox::load_reply(std::uint64_t sequence, const JournalContents::Reply& reply) {
  auto at = loaded_.find(sequence);
  if (at == loaded_.end()) return false;
  ImageReader from(reply.bytes);
  at->second->reply = from.answer();
  at->second->reply_position = reply.position;
  return from.good();
}

}  // namespace troupe
