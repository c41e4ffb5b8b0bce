#include "actors/data/steps/tokenize_work.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "actors/data/steps/record_encoder.h"
#include "troupe/records.h"

namespace troupe::data {
namespace {

// Adds the special tokens around a text, and fits it in a row.
class Framer {
 public:
  explicit Framer(const Record& settings)
      : prefix_(settings.at("prefix").get<std::vector<Token>>()),
        suffix_(settings.at("suffix").get<std::vector<Token>>()),
        kept_suffix_(settings.at("kept_suffix")),
        max_length_(settings.at("max_length")),
        overflow_(settings.at("overflow")) {
    if (!settings.at("bos").is_null()) bos_ = settings["bos"].get<Token>();
  }

  // Returns the examples of a record that are kept. A note counts once, however many of them have it.
  std::vector<const Encoded*> frame_record(std::vector<Encoded>& examples, StepReport& report) const {
    std::vector<const Encoded*> framed;
    std::set<std::string> notes;
    const char* dropped = nullptr;
    for (Encoded& example : examples) {
      if (const char* reason = frame(example, notes))
        dropped = reason;
      else
        framed.push_back(&example);
    }
    if (dropped != nullptr) notes.insert(std::string(framed.empty() ? "" : "with a turn ") + dropped);
    for (const std::string& note : notes) ++report.notes[note];
    if (framed.size() > 1)
      report.notes["more rows for earlier turns, which the chat template rewrites"] += framed.size() - 1;
    return framed;
  }

 private:
  // Returns why the example is dropped, or null.
  const char* frame(Encoded& encoded, std::set<std::string>& notes) const {
    if (encoded.tokens.empty()) return "dropped as empty";
    if (!encoded.is_chat) add_special_tokens(encoded);
    if (remove_repeated_bos(encoded)) notes.insert("with a second BOS token, which was removed");
    bool is_too_long = max_length_ > 0 && encoded.tokens.size() > max_length_;
    if (is_too_long && overflow_ == Overflow::drop) return "dropped as too long";
    if (is_too_long) truncate(encoded);
    if (!encoded.loss_mask.empty() && std::ranges::count(encoded.loss_mask, 1) == 0)
      return is_too_long ? "dropped because truncation left no token in the loss"
                         : "dropped without a token in the loss";
    if (is_too_long) notes.insert("truncated");
    notes.insert(encoded.notes.begin(), encoded.notes.end());
    return nullptr;
  }

  void add_special_tokens(Encoded& encoded) const {
    encoded.tokens.insert(encoded.tokens.begin(), prefix_.begin(), prefix_.end());
    bool has_eos = kept_suffix_ == 0 && suffix_.size() == 1 && encoded.tokens.back() == suffix_[0];
    if (!has_eos) encoded.tokens.insert(encoded.tokens.end(), suffix_.begin(), suffix_.end());
    if (encoded.loss_mask.empty()) return;
    std::uint8_t first = encoded.loss_mask.front();
    encoded.loss_mask.insert(encoded.loss_mask.begin(), prefix_.size(), first);
    encoded.loss_mask.resize(encoded.tokens.size(), 1);
  }

  // A text that a chat template has produced already begins with BOS.
  bool remove_repeated_bos(Encoded& encoded) const {
    auto others = std::ranges::find_if(encoded.tokens, [&](Token token) { return token != bos_; });
    std::ptrdiff_t repeated = others - encoded.tokens.begin() - 1;
    if (repeated <= 0 || others == encoded.tokens.end()) return false;
    erase_tokens(encoded, 1, repeated);
    return true;
  }

  static void erase_tokens(Encoded& encoded, std::size_t start, std::ptrdiff_t count) {
    auto erase = [&](auto& values) {
      auto first = values.begin() + static_cast<std::ptrdiff_t>(start);
      values.erase(first, first + count);
    };
    erase(encoded.tokens);
    if (!encoded.loss_mask.empty()) erase(encoded.loss_mask);
  }

  // As in transformers, the tokenizer's own special tokens are kept.
  void truncate(Encoded& encoded) const {
    std::size_t chat_prefix = encoded.tokens[0] == bos_ ? 1 : 0;
    std::size_t start = overflow_ == Overflow::truncate_left
                            ? (encoded.is_chat ? chat_prefix : prefix_.size())
                            : max_length_ - (encoded.is_chat ? 0 : kept_suffix_);
    erase_tokens(encoded, start, static_cast<std::ptrdiff_t>(encoded.tokens.size() - max_length_));
  }

  std::vector<Token> prefix_;
  std::vector<Token> suffix_;
  std::size_t kept_suffix_;
  std::size_t max_length_;
  Overflow overflow_;
  std::optional<Token> bos_;
};

void append_example(const Encoded& encoded, std::string_view fields, Block& block) {
  if (!encoded.loss_mask.empty()) {
    block.loss_mask.resize(block.tokens.size(), 1);
    block.loss_mask.insert(block.loss_mask.end(), encoded.loss_mask.begin(), encoded.loss_mask.end());
  }
  block.tokens.insert(block.tokens.end(), encoded.tokens.begin(), encoded.tokens.end());
  if (!block.loss_mask.empty()) block.loss_mask.resize(block.tokens.size(), 1);
  block.token_ends.push_back(block.tokens.size());
  block.text += fields;
  block.ends.push_back(block.text.size());
}

}  // namespace

void tokenize_records(const Record& settings, const ObjectRef<std::string>& native, NumberedRecords& items,
                      StepResult result) {
  StepReport& report = result.report();
  std::vector<EncodedRecord> encoded = encode_records(settings, native, items, result);
  const Framer framer(settings);
  const Record& keep = settings.at("keep");
  NumberedRecords kept;
  for (std::size_t i = 0; i < items.size(); ++i) {
    try {
      if (!encoded[i].problem.empty()) throw MalformedRecord(encoded[i].problem);
      std::vector<Encoded>& examples = encoded[i].examples;
      if (examples.empty()) examples.emplace_back();  // The text is blank.
      std::vector<const Encoded*> framed = framer.frame_record(examples, report);
      if (framed.empty()) {
        ++result.block.filtered;
        continue;
      }
      const std::string fields =
          keep.empty() ? "" : dump_json(select_fields(items[i].record, keep, report)) + "\n";
      for (const Encoded* example : framed) append_example(*example, fields, result.block);
      if (std::ranges::count(keep, "label") > 0 && items[i].record.value("label", Record()).is_string())
        ++report.notes["with a string label, which the step cast can convert"];
      kept.push_back({{}, items[i].origin});
    } catch (const MalformedRecord& error) {
      result.reject(items[i], error.what());
    }
  }
  items = std::move(kept);
}

}  // namespace troupe::data
