#include "actors/data/steps/text_work.h"

#include <mutex>
#include <optional>
#include <utility>

#include "actors/data/steps/slices.h"
#include "actors/data/steps/steps.h"
#include "actors/data/text/utf8.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

Block block_of_text(const Plan& plan, std::string_view text, const Layout& layout, bool tries_each) {
  std::optional<Tokenizer> tokenizer;
  if (plan.tokenizer) tokenizer.emplace(tokenizer_of(plan.tokenizer));
  // Checking the whole text saves a check of each record. But JSON can escape a null byte.
  bool are_texts = layout.format != Format::json_lines && is_utf8(text) && text.find('\0') == text.npos;
  Steps steps(plan.text_steps, are_texts, tries_each && tokenizer ? &*tokenizer : nullptr);
  auto finished = [&](Block block) {
    if (!tokenizer) return block;
    block.tokens.reserve(block.text.size() / 2);
    tokenizer->encode(std::exchange(block.text, {}), block.ends, block.tokens);
    return block;
  };
  const auto threads = static_cast<int>(plan.settings.cpus);
  if (threads <= 1) {
    Block out;
    out.text.reserve(text.size());
    each_record(text, layout, [&](RawRecord&& record) { steps.take(record, out); });
    return finished(std::move(out));
  }
  std::vector<RawRecord> records;
  each_record(text, layout, [&](RawRecord&& record) { records.push_back(std::move(record)); });
  return in_slices(records, threads, [&](std::span<RawRecord> some) {
    Block slice;
    Steps its_steps = steps;
    for (RawRecord& record : some) its_steps.take(record, slice);
    return finished(std::move(slice));
  });
}

}  // namespace

Block process_texts(const Plan& plan, std::string_view text, const Layout& layout) {
  try {
    return block_of_text(plan, text, layout, false);
  } catch (const InvalidArgument&) {  // The tokenizer takes all texts at once, so retry to find the bad one.
    return block_of_text(plan, text, layout, true);
  }
}

Tokenizer tokenizer_of(const ObjectRef<std::string>& json) {
  static std::mutex mutex;
  static ObjectId last;
  static std::optional<Tokenizer> known;
  std::lock_guard lock(mutex);
  if (!known || last != json.id()) {
    known.emplace(Tokenizer::parse(std::string(*json.get())));
    last = json.id();
  }
  return *known;
}

}  // namespace troupe::data
