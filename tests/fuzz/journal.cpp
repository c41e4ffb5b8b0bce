// The records of a durable actor's journal, and exported states.
#include <algorithm>

#include "runtime/durable/core.h"
#include "runtime/durable/records.h"
#include "runtime/durable/state_file.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::journal_target {
namespace {

Input input_of_bytes(std::span<const std::byte> bytes) {
  return input_of({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

// The input is a block without its header, whose checksums would reject nearly every mutation.
void read_as_records(std::span<const std::byte> bytes) {
  Recovered journal;
  BlockView& block = journal.blocks.emplace_back(BlockView{1, 0, bytes, bytes.size()});
  for (CallRecord record; next_record(bytes, record);) ++block.count;
  auto contents = read_records(journal);
  if (!contents || contents->calls.empty()) return;
  mark_accepted();
  for (const JournalContents::Call& call : contents->calls) {
    require(!call.is_unfinished() || &call == &contents->calls.back(), "only the last call is unfinished");
    require(call.first_send + call.send_count <= contents->sends.size(), "a call's outgoing calls exist");
  }
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  auto bytes = std::as_bytes(input);
  read_as_records(bytes);
  if (DurableCore({}).restore(bytes, 1)) mark_accepted();
  auto file = decode_state_file(bytes);
  if (file) require(std::ranges::equal(encode_state_file(*file), bytes), "a state has one encoding");
  if (auto service = decode_service_file(bytes); service && !file)
    require(std::ranges::equal(encode_service_file(*service), bytes), "a service has one encoding");
}

std::vector<Input> seeds() {
  std::string names = encode_interfaces({{"Account", {{"pay", "int64", "int64"}}}});
  auto some = std::as_bytes(std::span(names));
  BlockBuilder block;
  block.add({0, kJournalFormat, 7, kNames, true, some});
  for (int method :
       {int{kAttempt}, 0, int{kSend}, int{kReply}, int{kResult}, int{kAccepted}, 0, int{kSetAside}})
    block.add({1, 2, 2, static_cast<std::uint16_t>(method), false, some.first(8)});
  Bytes records = block.finish(1);
  DurableCore core({});
  core.remember(1, 2, std::make_shared<Remembered>());
  Bytes image = core.image(some, {});
  Bytes state = encode_state_file({"Account", 3, image});
  return {input_of_bytes(std::span(records).subspan(kBlockHeader)), input_of_bytes(image),
          input_of_bytes(state),
          input_of_bytes(encode_service_file({"cluster", {{some, state}, {some, state}}}))};
}

const bool kIsRegistered = register_target({"journal", run, seeds});

}  // namespace troupe::fuzz::journal_target
