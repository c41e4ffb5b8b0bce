#include "actors/data/steps/tokenize_work.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "actors/data/text/utf8.h"
#include "actors/data/tokens/pattern.h"
#include "troupe/errors.h"
#include "troupe/records.h"

namespace troupe::data {
namespace {

struct Encoded {
  std::vector<Token> tokens;
  std::vector<std::uint8_t> loss_mask;  // Empty if all tokens count.
  bool is_chat = false;                 // The template has added the special tokens.
  std::string problem;
};

bool has_non_null(const Record& record, const char* field) {
  return record.contains(field) && !record[field].is_null();
}

// Returns the fields to tokenize under their standard names.
Record input_of(const Record& record, const Record& settings, StepReport& report) {
  const Record& named = settings.at("fields");
  Record input = Record::object();
  for (auto field = named.begin(); field != named.end(); ++field)
    input[field.key()] = field_of(record, field->get<std::string>());
  if (named.empty()) {
    if (has_non_null(record, "messages"))
      input["messages"] = record["messages"];
    else if (has_non_null(record, "prompt") && has_non_null(record, "completion"))
      input = {{"prompt", record["prompt"]}, {"completion", record["completion"]}};
    else if (record.contains("text"))
      input["text"] = record["text"];
    else
      throw MalformedRecord("the record has no field messages, prompt and completion, or text (found: " +
                            field_names(record) + "); name the field to tokenize");
    ++report.notes[input.size() > 1 ? "from prompt and completion" : "from " + input.begin().key()];
  }
  if (input.contains("text")) {
    (void)string_field_of(record, named.value("text", "text"));
    return input;
  }
  for (const char* name : {"tools", "chat_template_kwargs"})
    if (record.contains(name)) input[name] = record[name];
  return input;
}

class BlockEncoder {
 public:
  BlockEncoder(const Record& settings, const ObjectRef<std::string>& native, std::size_t count)
      : settings_(settings), is_model_(settings.contains("fingerprint")), encoded_(count) {
    if (!native) return;
    native_.emplace(tokenizer_of(native));
    std::string alternatives;
    for (const std::string token : settings.at("special_tokens"))
      if (!token.empty()) alternatives += (alternatives.empty() ? "" : "|") + expression_of(token);
    if (!alternatives.empty()) special_tokens_.emplace(alternatives);
  }

  void add(std::size_t index, const Record& record, StepReport& report) {
    try {
      Record input = input_of(record, settings_, report);
      const std::string* text =
          input.contains("text") ? &input["text"].get_ref<const std::string&>() : nullptr;
      if (text != nullptr && !is_utf8(*text)) throw MalformedRecord("the text is not valid UTF-8");
      if (text != nullptr && is_blank(*text)) return;
      if (text != nullptr && can_encode_natively(*text)) {
        native_texts_ += *text;
        native_ends_.push_back(native_texts_.size());
        native_indices_.push_back(index);
      } else if (is_model_) {
        (python_lines_ += dump_json(input)) += '\n';
        python_indices_.push_back(index);
      } else {
        throw MalformedRecord(
            "messages, prompts and completions require the tokenizer of a model; set tokenizer to "
            "a model directory or name instead of a bare tokenizer.json");
      }
    } catch (const MalformedRecord& error) {
      encoded_[index].problem = error.what();
    }
  }

  std::vector<Encoded> finish() && {
    if (!native_indices_.empty()) encode_natively();
    if (!python_indices_.empty()) encode_in_python();
    return std::move(encoded_);
  }

 private:
  // transformers recognizes special tokens in text, and its Unicode tables can be newer than ours.
  bool can_encode_natively(const std::string& text) const {
    if (!native_ || !is_model_) return native_.has_value();
    return !has_unassigned_character(text) &&
           !(special_tokens_ && special_tokens_->next(text, 0).begin < text.size());
  }

  void encode_natively() {
    std::vector<Token> tokens;
    tokens.reserve(native_texts_.size() / 3);
    std::vector<std::uint64_t> ends = native_ends_;
    try {
      native_->encode(native_texts_, ends, tokens);
    } catch (const InvalidArgument&) {
      return encode_each_natively();
    }
    for (std::size_t i = 0; i < ends.size(); ++i)
      encoded_[native_indices_[i]].tokens.assign(tokens.data() + (i == 0 ? 0 : ends[i - 1]),
                                                 tokens.data() + ends[i]);
  }

  void encode_each_natively() {
    std::uint64_t begin = 0;
    for (std::size_t i = 0; i < native_ends_.size(); begin = native_ends_[i++]) {
      Encoded& encoded = encoded_[native_indices_[i]];
      try {
        encoded.tokens =
            native_->encode(std::string_view(native_texts_).substr(begin, native_ends_[i] - begin));
      } catch (const InvalidArgument& error) {
        encoded.problem = error.error().message;
      }
    }
  }

  void encode_in_python() {
    PythonReply reply = PythonWorker::shared().call("tokenize", settings_, python_lines_);
    const char* ids = reply.payload.data();
    const char* mask = ids + reply.payload.size() / (sizeof(Token) + 1) * sizeof(Token);
    for (std::size_t i = 0; i < python_indices_.size(); ++i) {
      const Record& outcome = reply.fields.at("outcomes").at(i);
      Encoded& encoded = encoded_[python_indices_[i]];
      if (outcome.is_string()) {
        encoded.problem = outcome;
        continue;
      }
      auto count = outcome.at(0).get<std::size_t>();
      encoded.is_chat = outcome.at(1);
      encoded.tokens.resize(count);
      if (count > 0) std::memcpy(encoded.tokens.data(), ids, count * sizeof(Token));
      encoded.loss_mask.assign(mask, mask + count);
      ids += count * sizeof(Token);
      mask += count;
    }
  }

  const Record& settings_;
  bool is_model_;
  std::optional<Tokeniser> native_;
  std::optional<Pattern> special_tokens_;
  std::vector<Encoded> encoded_;
  std::string native_texts_;
  std::vector<std::uint64_t> native_ends_;
  std::vector<std::size_t> native_indices_;
  std::string python_lines_;
  std::vector<std::size_t> python_indices_;
};

// Adds the special tokens around a text, and fits it in a row.
class Framer {
 public:
  explicit Framer(const Record& settings)
      : prefix_(settings.at("prefix").get<std::vector<Token>>()),
        suffix_(settings.at("suffix").get<std::vector<Token>>()),
        kept_suffix_(settings.at("kept_suffix")),
        max_length_(settings.at("max_length")),
        overflow_(settings.at("overflow")) {}

  // Returns false if the record is dropped.
  bool frame(Encoded& encoded, StepReport& report) const {
    auto drop = [&](const char* note) {
      ++report.notes[note];
      return false;
    };
    if (encoded.tokens.empty()) return drop("dropped as empty");
    if (!encoded.is_chat) add_special_tokens(encoded);
    bool is_too_long = max_length_ > 0 && encoded.tokens.size() > max_length_;
    if (is_too_long && overflow_ == Overflow::drop) return drop("dropped as too long");
    if (is_too_long) truncate(encoded);
    if (!encoded.loss_mask.empty() && std::ranges::count(encoded.loss_mask, 1) == 0)
      return drop(is_too_long ? "dropped because truncation left no token in the loss"
                              : "dropped without a token in the loss");
    if (is_too_long) ++report.notes["truncated"];
    return true;
  }

 private:
  void add_special_tokens(Encoded& encoded) const {
    encoded.tokens.insert(encoded.tokens.begin(), prefix_.begin(), prefix_.end());
    bool has_eos = kept_suffix_ == 0 && suffix_.size() == 1 && encoded.tokens.back() == suffix_[0];
    if (!has_eos) encoded.tokens.insert(encoded.tokens.end(), suffix_.begin(), suffix_.end());
    if (encoded.loss_mask.empty()) return;
    std::uint8_t first = encoded.loss_mask.front();
    encoded.loss_mask.insert(encoded.loss_mask.begin(), prefix_.size(), first);
    encoded.loss_mask.resize(encoded.tokens.size(), 1);
  }

  // As in transformers, the tokenizer's own special tokens are kept.
  void truncate(Encoded& encoded) const {
    std::size_t start = overflow_ == Overflow::truncate_left
                            ? (encoded.is_chat ? 0 : prefix_.size())
                            : max_length_ - (encoded.is_chat ? 0 : kept_suffix_);
    auto excess = static_cast<std::ptrdiff_t>(encoded.tokens.size() - max_length_);
    auto erase = [&](auto& values) {
      auto first = values.begin() + static_cast<std::ptrdiff_t>(start);
      values.erase(first, first + excess);
    };
    erase(encoded.tokens);
    if (!encoded.loss_mask.empty()) erase(encoded.loss_mask);
  }

  std::vector<Token> prefix_;
  std::vector<Token> suffix_;
  std::size_t kept_suffix_;
  std::size_t max_length_;
  Overflow overflow_;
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

void tokenize_records(const Record& settings, const ObjectRef<std::string>& native,
                      std::vector<NumberedRecord>& items, Block& block) {
  StepReport& report = block.steps.back();
  BlockEncoder encoder(settings, native, items.size());
  for (std::size_t i = 0; i < items.size(); ++i) encoder.add(i, items[i].record, report);
  std::vector<Encoded> encoded = std::move(encoder).finish();
  const Framer framer(settings);
  const Record& keep = settings.at("keep");
  std::vector<NumberedRecord> kept;
  for (std::size_t i = 0; i < items.size(); ++i) {
    try {
      if (!encoded[i].problem.empty()) throw MalformedRecord(encoded[i].problem);
      if (!framer.frame(encoded[i], report)) {
        ++block.filtered;
        continue;
      }
      append_example(encoded[i],
                     keep.empty() ? "" : dump_json(select_fields(items[i].record, keep, report)) + "\n",
                     block);
      if (std::ranges::count(keep, "label") > 0 && items[i].record.value("label", Record()).is_string())
        ++report.notes["with a string label, which the step cast can convert"];
      kept.push_back({{}, items[i].line});
    } catch (const MalformedRecord& error) {
      reject_record(items[i], error.what(), block);
    }
  }
  items = std::move(kept);
}

}  // namespace troupe::data
